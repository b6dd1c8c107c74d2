/** What a component of links needs to run alone. */
import { type Delivery, Outgoing } from '../../../src/links/connection/outbox.ts'
import type { LinkContext, LinkEnvironment } from '../../../src/links/context.ts'
import { encodeFrame, FRAME } from '../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../src/links/memory-budget.ts'
import { WriteSchedule } from '../../../src/links/write-schedule.ts'
import { Counters } from '../../../src/util/counters.ts'

export const KiB = 1_024
export const MiB = 2 ** 20

/** A collaborator with only the members that the test needs. */
export const fake = <Whole>(members: Partial<Whole>): Whole => members as Whole

/** A small frame that counts as `size` bytes of memory. */
export function sized(size: number, topic = 't', delivery?: Delivery): Outgoing {
  const frame = encodeFrame(FRAME.message, 0, topic)
  return new Outgoing(frame, topic, delivery, size - frame.length)
}

export const large = (topic = 't'): Outgoing =>
  new Outgoing(encodeFrame(FRAME.message, 0, topic, new Uint8Array(200 * KiB)), topic)

/** A context whose clock and event loop the test drives. */
export function surroundings(changes: Partial<LinkEnvironment> = {}) {
  const clock = { now: 1_000 }
  const tasks: (() => void)[] = []
  const timers = new Map<() => void, number>()
  const memory = new MemoryBudget()
  const environment = fake<LinkEnvironment>({
    now: () => clock.now,
    defer: (task) => tasks.push(task),
    timer: (ms, task) => {
      timers.set(task, clock.now + ms)
      return () => timers.delete(task)
    },
    callHandler: (handler, message) => handler(message),
    messageDropped: () => undefined,
    ...changes,
  })
  const context = fake<LinkContext>({
    environment,
    memory,
    counters: new Counters(),
    inContext: (run, ...args) => run(...args),
    writes: new WriteSchedule(environment.defer, (run, ...args) => run(...args)),
    wakeAt: () => undefined,
    keepTicking: () => undefined,
    topicsChanged: () => undefined,
    beforeResponse: () => undefined,
    jobRefused: () => undefined,
    onBacklogs: () => undefined,
  })
  const turn = (ms = 0): void => {
    clock.now += ms
    for (const [task, at] of [...timers]) if (at <= clock.now && timers.delete(task)) task()
    for (const task of tasks.splice(0)) task()
  }
  return { clock, tasks, timers, memory, environment, context, turn }
}

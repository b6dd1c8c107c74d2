/** Open-loop load on a responder whose handlers take virtual time. */
import type { ClusterOptions } from '../../../src/options/options.ts'
import { type LinkProcess, LinkWorld } from '../../support/link-world.ts'
import { resultOf } from './scene.ts'

/** The responder `b`, and callers with open links to it. */
export async function service(callers = 1, options: ClusterOptions = {}) {
  const world = new LinkWorld()
  world.microtasks = 12
  const b = world.add('b', options)
  const all = Array.from({ length: callers }, (_, i) => world.add(`caller ${i}`, options))
  b.subscribe('open', () => undefined)
  await world.outcome(Promise.all(all.map((caller) => caller.request('b', 'open'))))
  return { world, b, a: all[0], callers: all }
}

export interface Offer {
  readonly topic?: string
  readonly perSecond: number
  readonly seconds: number
  readonly timeout?: number
  readonly payload?: (index: number) => unknown
}

export interface Outcome {
  /** Milliseconds since the first request. */
  readonly sentAt: number
  readonly endedAt: number
  /** An empty response counts as `ok`. */
  readonly result: string
}

/** Sends at a fixed rate, whatever comes back. */
export async function offer(caller: LinkProcess, load: Offer): Promise<Outcome[]> {
  const { topic = 'work', perSecond, seconds, timeout = 1_000, payload } = load
  const { world } = caller.host
  const from = world.now
  const outcomes: Promise<Outcome>[] = []
  for (let sentAt = 0; sentAt < 1_000 * seconds; sentAt += 4) {
    while (outcomes.length <= (sentAt * perSecond) / 1_000) {
      const end = (outcome: Parameters<typeof resultOf>[0]) => ({
        sentAt,
        endedAt: world.now - from,
        result: resultOf(outcome) || 'ok',
      })
      outcomes.push(caller.request('b', topic, payload?.(outcomes.length), { timeout }).then(end, end))
    }
    await world.sleep(from + sentAt + 4 - world.now)
  }
  return Promise.all(outcomes)
}

/** Runs the offers side by side. */
export async function outcomesOf(world: LinkWorld, ...offers: Promise<Outcome[]>[]): Promise<Outcome[][]> {
  const outcomes = await world.outcome(Promise.all(offers))
  if (outcomes instanceof Error) throw outcomes
  return outcomes
}

/** Responses a second between two times. */
export function goodput(outcomes: readonly Outcome[], fromMs: number, toMs: number): number {
  const responses = outcomes.filter(
    ({ result, endedAt }) => result === 'ok' && endedAt >= fromMs && endedAt < toMs,
  )
  return (1_000 * responses.length) / (toMs - fromMs)
}

export const resultsOf = (outcomes: readonly Outcome[]): string[] =>
  [...new Set(outcomes.map(({ result }) => result))].sort()

/** A health check needs three turns: to accept, to read and to write. Returns the slowest so far. */
export function watchHealth(process: LinkProcess): () => number {
  const { world } = process.host
  let slowestMs = 0
  const check = async () => {
    for (;;) {
      const from = world.now
      for (let turn = 0; turn < 3; turn++) await new Promise<void>((resolve) => process.defer(resolve))
      slowestMs = Math.max(slowestMs, world.now - from)
      await world.sleep(20)
    }
  }
  void check()
  return () => slowestMs
}

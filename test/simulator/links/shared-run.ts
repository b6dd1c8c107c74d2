/**
 * One seed with shared members, whose processes attach, leave, block, are killed and take over.
 * `simulate()` has no shares, so this runs links and their relay in a `LinkWorld`.
 */
import type { MemberFilter } from 'folkmoot'
import { assertWorldReturnsToZero } from '../../support/actors/link-leftovers.ts'
import { type Host, type LinkProcess, LinkWorld } from '../../support/link-world.ts'
import { Application, TOPICS } from './application.ts'
import type { Entry } from './history.ts'
import { type LinkReport, reportOf, SAFETY } from './rules.ts'

const MAX_PROCESSES = 4
const STEPS = 10
/** Longer than the greatest delay between two attempts to open a link. */
const RECOVERY_MS = 7_000

const keyOf = (number: number) => new Uint8Array(32).fill(number)

/** With `publishesAtAttach`, all processes publish while a new one is not yet linked, which chance rarely does. */
export async function runSharedLinks(
  seed: number,
  { publishesAtAttach = false, checksZero = false } = {},
): Promise<LinkReport> {
  const world = new LinkWorld(seed)
  const { random } = world
  const entries: Entry[] = []
  const applications = new Map<LinkProcess, Application>()
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]
  const pause = () => world.run(random.below(pick([3, 30, 300, 1_500])))
  world.busyMessages = () => 2 ** random.below(8)
  const hasKeys = random.below(2) === 0
  let key = 1
  let isSending = true

  const run = (process: LinkProcess): void => {
    const id = `${process.host.name}.${process.processIndex}`
    const schedule = (task: () => void, delayMs: number) =>
      void world.schedule.at(world.now + delayMs, () => process.thread.run(task))
    const members = (filter?: MemberFilter) =>
      world.members.filter(({ name }) => name === (filter?.name ?? name))
    const application = new Application({
      process: id,
      member: process.host.name,
      schedule,
      record: (fact) => void entries.push({ ...fact, process: id, at: world.now }),
      cluster: {
        members,
        subscribe: (topic, handler) => process.subscribe(topic, handler),
        publish: (topic, payload, filter) => process.publish(topic, payload, filter?.name),
        request: (name, topic, payload, options) => process.request(String(name), topic, payload, options),
      },
    })
    applications.set(process, application)
    process.onLost = (source) => application.record({ type: 'messages-lost', source })
    const act = () => {
      if (!isSending) return
      schedule(act, random.below(500))
      if (random.below(5) === 0) application.toggleAndAsk(random)
      application.sendRandom(random)
    }
    schedule(act, random.below(100))
  }
  const kill = (process: LinkProcess): void => {
    if (process.host.processes.length === 1) return
    applications.get(process)?.record({ type: 'end', isClean: true })
    process.kill()
  }
  const attach = async (host: Host): Promise<void> => {
    if (host.processes.length >= MAX_PROCESSES) return
    const process = host.attach()
    // `Cluster.create()` can resolve before or after the process has learned of the senders.
    if (random.below(2) === 0) await world.run(1)
    run(process)
    if (!publishesAtAttach) return
    await world.run(0)
    for (const sender of [...world.hosts.values()].flatMap(({ processes }) => processes))
      sender.thread.run(() => void applications.get(sender)?.publish(TOPICS[0]))
  }
  const unblockAll = async (): Promise<void> => {
    // Otherwise mail of this very moment would overtake the mail that a blocked thread has queued.
    await world.run(1)
    for (const process of applications.keys()) process.unblock()
  }
  const steps: Readonly<Record<string, (host: Host) => unknown>> = {
    attach,
    kill: (host) => kill(pick(host.processes)),
    block: (host) => pick(host.processes).block(),
    unblock: unblockAll,
    reset: () => world.openConnections.length > 0 && pick(world.openConnections).reset(),
    async leave({ processes }) {
      if (processes.length === 1) return
      const process = pick(processes)
      process.leave()
      await pause()
      kill(process)
    },
    async 'take over'(host) {
      host.stop()
      kill(host.processes[0])
      await pause()
      host.start()
      if (hasKeys) host.setKeys(keyOf(key))
    },
    async fail({ name }) {
      world.list(name, 'failed')
      await pause()
      world.list(name, 'alive')
    },
    async rotate() {
      if (!hasKeys) return
      const [old, next] = [keyOf(key), keyOf(++key)]
      for (const keys of [[old, next], [next, old], [next]]) {
        for (const host of world.hosts.values()) host.setKeys(...keys)
        await pause()
      }
    },
  }

  const options = hasKeys ? { encryptionKeys: [keyOf(key)] } : {}
  const single = world.add('single', options)
  const shared = world.add('shared', { ...options, share: 'shared' })
  for (const process of [single, shared]) run(process)
  await attach(shared.host)
  const played = Array.from({ length: STEPS }, () => pick(['attach', ...Object.keys(steps)]))
  for (const step of played) {
    await pause()
    entries.push({ type: 'faults', step, process: '', at: world.now })
    await steps[step](shared.host)
  }
  await unblockAll()
  await world.run(1_000)
  isSending = false
  await world.run(RECOVERY_MS)
  // The wait for zero is no part of the history.
  const report = reportOf([...entries], SAFETY, played)
  if (checksZero && report.violations.length === 0) await assertWorldReturnsToZero(world)
  return report
}

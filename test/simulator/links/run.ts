/**
 * One seed: a few members exchange random messages in virtual time, through two episodes. The last
 * member only receives. All calls are those of the public API.
 */
import type { Cluster } from 'folkmoot'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../src/util/random.ts'
import { assertLinksReturnToZero } from '../../support/actors/link-leftovers.ts'
import {
  type Application,
  applicationOn,
  CHANGING_TOPIC,
  MAX_PAYLOAD_BYTES,
  SLOW_TOPIC,
  TOPICS,
} from './application.ts'
import type { Entry, Fact } from './history.ts'
import { type LinkReport, reportOf, SAFETY, TIMING } from './rules.ts'

const KIB = 2 ** 10
/** Longer than the greatest delay between two attempts to open a link. */
const RECOVERY_MS = 6_000
/** Longer than any timeout of a request that is pending at the end. */
const QUIET_MS = 7_000

class Run {
  readonly entries: Entry[] = []
  readonly random: SeededRandom
  readonly sim: Simulation
  readonly #applications = new Map<SimulatedProcess, Application>()
  readonly #stalled = new Map<SimulatedProcess, () => void>()
  /** The processes that send random traffic. */
  readonly #sending = new Set<Application>()
  key: Uint8Array | undefined
  /** Whether the applications have stopped changing their subscriptions too. */
  isOver = false
  #starts = 0

  constructor(sim: Simulation) {
    this.sim = sim
    this.random = new SeededRandom(sim.seed)
    if (this.chance(0.5)) this.key = this.newKey()
  }

  get options() {
    return { leavePropagateDelay: 0, ...(this.key && { encryptionKeys: [this.key] }) }
  }

  /** The processes that can be called, except the one that only receives. */
  get senders(): SimulatedProcess[] {
    return this.running.filter((node) => node !== this.sim.nodes.at(-1))
  }

  get running(): SimulatedProcess[] {
    return this.sim.nodes.filter((node) => this.#applications.has(node) && !this.#stalled.has(node))
  }

  chance(share: number): boolean {
    return this.random.next() < share
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]
  }

  newKey(): Uint8Array {
    return Uint8Array.from({ length: 32 }, () => this.random.below(256))
  }

  /** A sender, and another running process. */
  pair(): [Application, SimulatedProcess] {
    const sender = this.pick(this.senders)
    return [this.at(sender), this.pick(this.running.filter((node) => node !== sender))]
  }

  at(node: SimulatedProcess): Application {
    const application = this.#applications.get(node)
    if (application === undefined) throw new Error(`${node.name} does not run`)
    return application
  }

  record(fact: Fact, process = ''): void {
    this.entries.push({ ...fact, process, at: this.sim.now })
  }

  program(cluster: Cluster, node: SimulatedProcess): void {
    const process = `${node.name}.${++this.#starts}`
    const application = applicationOn(cluster, process, (fact) => this.record(fact, process))
    this.#applications.set(node, application)
    if (node !== this.sim.nodes.at(-1)) this.#sending.add(application)
    const act = () => {
      if (cluster.state === 'shutdown' || this.isOver) return
      setTimeout(act, this.random.below(1_500))
      const isToggled = this.chance(0.2)
      if (!this.#sending.has(application)) return isToggled ? application.toggle(CHANGING_TOPIC) : undefined
      if (isToggled) application.toggleAndAsk(this.random)
      application.sendRandom(this.random)
    }
    setTimeout(act, this.random.below(500))
  }

  stopTraffic(application?: Application): void {
    if (application === undefined) this.#sending.clear()
    else this.#sending.delete(application)
  }

  stall(node: SimulatedProcess, how: 'block' | 'pause'): void {
    this.at(node).record({ type: 'stall' })
    node[how]()
    this.#stalled.set(node, () => (how === 'block' ? node.unblock() : node.resume()))
  }

  resume(): void {
    for (const [node, resume] of this.#stalled) {
      this.at(node).record({ type: 'resume' })
      resume()
    }
    this.#stalled.clear()
  }

  kill(node: SimulatedProcess, isClean = false): void {
    this.at(node).record({ type: 'end', isClean })
    this.#applications.delete(node)
    node.kill()
  }

  async shutDown(node: SimulatedProcess): Promise<void> {
    this.at(node).record({ type: 'shutdown' })
    await this.sim.settled(node.cluster.shutdown())
    this.kill(node)
  }

  /** Restarts the processes that have ended. Their joins can fail while there are faults. */
  async restart(): Promise<void> {
    for (const node of this.sim.nodes.filter((one) => !this.#applications.has(one))) {
      await this.sim.settled(node.boot(this.options))
      this.join(node)
    }
  }

  join(node: SimulatedProcess): void {
    const seeds = this.sim.nodes.filter((other) => other !== node).map(({ address }) => address)
    node.cluster.join(seeds).catch(() => undefined)
  }

  async recover(): Promise<void> {
    const { sim } = this
    sim.weather = {}
    sim.heal()
    this.resume()
    await this.restart()
    // A join heals a partition sooner than the periodic reconnect.
    if (!sim.isOneView) for (const node of sim.nodes) this.join(node)
    const isWhole = () =>
      sim.nodes.every(({ cluster }) => cluster.members({ ready: true }).length === sim.nodes.length)
    do {
      await sim.until(isWhole)
      await sim.advance(RECOVERY_MS)
    } while (!isWhole())
    this.record({ type: 'calm' })
  }
}

async function flood(sender: Application, messages: number, bytes: number): Promise<void> {
  for (let sent = 0; sent < messages; sent++) await sender.publish(TOPICS[0], { bytes })
}

/** Keeps messages in flight until the returned function is called. */
function stream(run: Run, sender: Application): () => void {
  const timer = setInterval(() => sender.publish(TOPICS[0], { bytes: run.pick([0, 0, 100 * KIB]) }), 40)
  return () => clearInterval(timer)
}

/** Starts requests whose handlers take a few seconds. */
async function keepBusy(run: Run, sender: Application, { name }: SimulatedProcess): Promise<void> {
  for (const topic of TOPICS) void sender.request(name, topic, { handlerMs: 3_000, response: 100 * KIB })
  void sender.publish(TOPICS[0], { handlerMs: 4_000 }, { name })
  await run.sim.advance(run.random.below(200))
}

async function rotateKey(run: Run, node: SimulatedProcess): Promise<void> {
  if (run.key === undefined) return
  run.key = run.newKey()
  run.record({ type: 'rotation' })
  await run.sim.settled(node.cluster.keys.rotate(run.key, { grace: 500 }))
}

const FAULTS: readonly ((run: Run, node: SimulatedProcess) => unknown)[] = [
  (run, node) => run.kill(node),
  (run) => run.restart(),
  (run, node) => run.stall(node, 'block'),
  (run, node) => run.stall(node, 'pause'),
  (run) => run.resume(),
  (run, node) => run.sim.partition([node]),
  (run, node) => run.sim.cut(node, run.pick(run.sim.nodes.filter((other) => other !== node))),
  (run, node) => run.sim.reject({ to: node }),
  (run) => run.sim.heal(),
  (run) => {
    run.sim.weather = { breaks: run.pick([0.02, 0.1]), delay: [1, 20] }
  },
  (run) => run.senders.length > 0 && void flood(run.at(run.pick(run.senders)), 12, 200 * KIB),
]

const EPISODES: Readonly<Record<string, { weight: number; play(run: Run): Promise<void> }>> = {
  'random faults': {
    weight: 16,
    async play(run) {
      run.record({ type: 'faults' })
      for (let steps = 2 + run.random.below(4); steps > 0 && run.running.length > 0; steps--) {
        await run.pick(FAULTS)(run, run.pick(run.running))
        await run.sim.advance(run.random.below(run.pick([20, 2_000, 2_000, 12_000])))
      }
      await run.recover()
    },
  },
  'breaking connections': {
    weight: 4,
    async play(run) {
      run.record({ type: 'faults' })
      run.sim.weather = { breaks: 0.05, delay: [5, 30] }
      const stop = stream(run, run.at(run.pick(run.senders)))
      await run.sim.advance(2_000)
      stop()
      await run.recover()
    },
  },
  'killed receiver': {
    weight: 2,
    async play(run) {
      const [sender, receiver] = run.pair()
      await keepBusy(run, sender, receiver)
      await run.sim.advance(100)
      run.record({ type: 'faults' })
      run.kill(receiver, true)
      await run.sim.advance(100 + run.random.below(3_000))
      await run.recover()
    },
  },
  'blocked subscriber': {
    weight: 3,
    async play(run) {
      const [sender, receiver] = run.pair()
      run.record({ type: 'faults' })
      run.stall(receiver, 'block')
      // The larger flood overflows the queue for that peer.
      const [messages, bytes] = run.chance(0.15) ? [36, 1_024 * KIB] : [16, 200 * KIB]
      const flooded = flood(sender, messages, bytes)
      await run.sim.advance(3_000)
      if (run.chance(0.3)) await rotateKey(run, run.pick(run.running))
      run.resume()
      await run.sim.settled(flooded)
      await run.recover()
    },
  },
  'slow subscriber': {
    weight: 1,
    async play(run) {
      const [sender, { name }] = run.pair()
      const publish = async () => {
        for (let sent = 0; sent < 2_100; sent++)
          await sender.publish(SLOW_TOPIC, { bytes: 4 * KIB, handlerMs: 700 }, { name })
      }
      const published = publish()
      await run.sim.advance(200)
      await run.sim.settled(Promise.all([sender.request(name, TOPICS[0]), published]))
      await run.sim.advance(3_000)
    },
  },
  'key rotation': {
    weight: 5,
    async play(run) {
      const [sender, receiver] = run.pair()
      await keepBusy(run, sender, receiver)
      const stop = stream(run, sender)
      await rotateKey(run, run.pick(run.running))
      await run.sim.advance(300)
      stop()
    },
  },
  'largest payload': {
    weight: 0.5,
    async play(run) {
      const [sender, { name }] = run.pair()
      const call = run.chance(0.5) ? { bytes: MAX_PAYLOAD_BYTES } : { response: MAX_PAYLOAD_BYTES }
      await run.sim.settled(sender.request(name, TOPICS[2], call))
    },
  },
  drain: {
    weight: 3,
    async play(run) {
      const [sender, receiver] = run.pair()
      await keepBusy(run, sender, receiver)
      run.record({ type: 'faults' })
      run.stopTraffic(run.at(receiver))
      run.at(receiver).record({ type: 'drain' })
      await run.sim.settled(receiver.cluster.drain())
      run.at(receiver).record({ type: 'drained' })
      await run.shutDown(receiver)
      await run.recover()
    },
  },
  leave: {
    weight: 2,
    async play(run) {
      const node = run.pick(run.senders)
      const sender = run.at(node)
      run.stopTraffic(sender)
      await run.sim.advance(10)
      // On this network the messages take longer than the leave itself.
      run.sim.weather = { delay: [40, 40] }
      const { name } = run.pick(run.running.filter((other) => other !== node))
      for (let sent = 0; sent < 6; sent++) void sender.publish(TOPICS[0], { bytes: 1_000 * KIB }, { name })
      run.record({ type: 'faults' })
      sender.record({ type: 'leave' })
      await run.sim.settled(node.cluster.leave())
      await run.shutDown(node)
      await run.recover()
    },
  },
  shutdown: {
    weight: 1,
    async play(run) {
      const [sender, receiver] = run.pair()
      await keepBusy(run, sender, receiver)
      run.record({ type: 'faults' })
      await run.shutDown(run.pick(run.running))
      await run.recover()
    },
  },
}

export const EPISODE_NAMES: readonly string[] = Object.keys(EPISODES)
const WEIGHTED = EPISODE_NAMES.flatMap((name) => Array<string>(2 * EPISODES[name].weight).fill(name))

/** Plays a seed. `episodes` replaces the random choice of them. `checksZero` adds minutes of rest. */
export async function runLinks(
  seed: number,
  episodes?: readonly string[],
  { checksZero = false } = {},
): Promise<LinkReport> {
  const sim = await simulate({
    seed,
    nodes: 0,
    pool: 'apart',
    program: (cluster, node) => run.program(cluster, node),
  })
  const run: Run = new Run(sim)
  const played = episodes ?? [run.pick(WEIGHTED), run.pick(WEIGHTED)]
  try {
    // The programs run before the joins, since the rules expect every listed member to respond at once.
    const [first, second, ...others] = await sim.start(3 + run.random.below(2), run.options)
    const joins = [second, ...others].map(({ cluster }) => cluster.join([first.address]))
    await sim.settled(Promise.all([first.cluster.join([second.address]), ...joins]))
    await sim.until(() => sim.isOneView)
    await sim.advance(run.random.below(2_000))
    for (const name of played) await EPISODES[name].play(run)
    await sim.advance(1_000)
    run.stopTraffic()
    await sim.advance(QUIET_MS)
    for (const node of sim.nodes) {
      const outbound = node.cluster.links().filter(({ direction }) => direction === 'outbound')
      run.at(node).record({ type: 'dialled', links: outbound.length })
    }
    // The wait for zero is no part of the history.
    const report = reportOf([...run.entries], { ...SAFETY, ...TIMING }, played)
    run.isOver = true
    if (checksZero && report.violations.length === 0) await assertLinksReturnToZero(sim)
    return report
  } finally {
    await sim.end()
  }
}

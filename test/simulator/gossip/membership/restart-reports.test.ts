/**
 * Random histories of restarts, judged only by what applications see:
 *
 * - Each observer is told of each restart once: by `member-restart` with the new process, or by a
 *   failure or a leave and then a join. A `resync` that concerns the member follows.
 * - No `member-restart` is emitted without a restart.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../../src/util/random.ts'
import { scaled } from '../../../support/scale.ts'

const MEMBERS = 5
const ROUNDS = 8
const DOWNTIMES_MS = [0, 20, 200, 700, 2_000, 4_000, 20_000]
const NO_LOSS = {}
const LOSS = { loss: 0.05, duplicates: 0.05 }

/** What each `Cluster` has been told in this round, as `name: event`. */
type Logs = Map<Cluster, string[]>

function record(cluster: Cluster, log: string[]): void {
  cluster.on('member-restart', ({ name, process }) => log.push(`${name}: restart ${process}`))
  for (const type of ['join', 'failed', 'leave'] as const)
    cluster.on(`member-${type}`, ({ members }) => log.push(...members.map(({ name }) => `${name}: ${type}`)))
  cluster.on('resync', ({ members = ['any'] }) => log.push(...members.map((name) => `${name}: resync`)))
}

function about(log: readonly string[], name: string): string[] {
  return log
    .map((line) => line.split(': '))
    .filter(([subject]) => subject === name || subject === 'any')
    .map(([, event]) => event)
}

class History {
  readonly #sim: Simulation
  readonly #logs: Logs
  readonly #random: SeededRandom
  /** The IDs of the processes that have started in this round, by name. */
  readonly #started = new Map<string, number[]>()
  readonly #steps: string[] = []

  constructor(sim: Simulation, logs: Logs) {
    this.#sim = sim
    this.#logs = logs
    this.#random = new SeededRandom(sim.seed)
  }

  async play(): Promise<void> {
    const sim = this.#sim
    for (const node of sim.nodes.slice(1)) await sim.settled(node.cluster.join([sim.nodes[0].address]))
    await this.#settle()
    for (let round = 0; round < ROUNDS; round++) {
      for (const log of this.#logs.values()) log.length = 0
      this.#started.clear()
      await this.#act()
      await this.#settle()
      for (const observer of sim.nodes)
        for (const { name } of sim.nodes) if (name !== observer.name) this.#judge(observer, name)
    }
  }

  async #settle(): Promise<void> {
    await this.#sim.until(() => this.#sim.isOneView, '10m')
    await this.#sim.advance('15s')
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]
  }

  async #act(): Promise<void> {
    const sim = this.#sim
    const one = this.#pick(sim.nodes)
    const other = this.#pick(sim.nodes.filter((node) => node !== one))
    const action = this.#pick(['once', 'once', 'once', 'twice', 'together', 'tags', 'pause'] as const)
    this.#steps.push(`${action} ${one.name} ${other.name}`)
    if (action === 'tags') {
      await sim.settled(one.cluster.setTags({ at: String(sim.now) }))
      await sim.settled(one.cluster.join([other.address]))
    } else if (action === 'pause') {
      one.pause()
      await sim.advance(this.#pick(DOWNTIMES_MS))
      one.resume()
    } else if (action === 'together') {
      // Each meets the other before any member that has listed its earlier process.
      for (const node of [one, other]) node.kill()
      await this.#start(one, [])
      await this.#start(other, [one])
    } else {
      await this.#restart(one, other)
      if (action === 'once') return
      await sim.advance(this.#pick([0, 5, 300]))
      await this.#restart(one, other)
    }
  }

  async #restart(node: SimulatedProcess, other: SimulatedProcess): Promise<void> {
    const sim = this.#sim
    const end = this.#pick(['kill', 'kill', 'shutdown', 'announce', 'leave'] as const)
    const downtime = this.#pick(DOWNTIMES_MS)
    // No member dials one that has left.
    const isLeft = end === 'leave' || other.cluster.member(node.name)?.status !== 'alive'
    const seeds = this.#pick([[other], sim.nodes, isLeft ? [other] : []])
    this.#steps.push(`${end}, ${downtime} ms, ${seeds.length} seeds`)
    if (end === 'leave') await sim.settled(node.cluster.leave())
    if (end !== 'kill') await sim.settled(node.cluster.shutdown({ restart: end === 'announce' }))
    node.kill()
    await sim.advance(downtime)
    await this.#start(node, seeds)
  }

  async #start(node: SimulatedProcess, seeds: readonly SimulatedProcess[]): Promise<void> {
    const { processId } = await node.restart({ seeds: seeds.map(({ address }) => address) })
    this.#started.set(node.name, [...(this.#started.get(node.name) ?? []), processId])
  }

  #judge(observer: SimulatedProcess, name: string): void {
    const all = about(this.#logs.get(observer.cluster) ?? [], name)
    const events = all.filter((event) => event !== 'resync')
    const started = this.#started.get(name) ?? []
    const what = `seed ${this.#sim.seed}, ${this.#steps.join('; ')}: ${observer.name} saw [${all}] of ${name} [${started}]`
    const reported = events.filter((event) => event.startsWith('restart'))
    const possible = started.map((id) => `restart ${id}`).filter((event) => reported.includes(event))
    assert.deepEqual(reported, possible, `a false, repeated or reordered report. ${what}`)
    if (started.length === 0 || this.#started.has(observer.name)) return
    const last = events.at(-1)
    assert.ok(last === 'join' || last === `restart ${started.at(-1)}`, `no report. ${what}`)
    assert.equal(all.at(-1), 'resync', `no resync. ${what}`)
    const returns = events.filter((event) => event === 'join').length
    assert.ok(reported.length + returns <= started.length, `a return and a restart. ${what}`)
  }
}

const CASES: Record<string, { options: ClusterOptions; weather: typeof NO_LOSS }> = {
  'with the default options': { options: {}, weather: NO_LOSS },
  'with a snapshot': { options: { snapshotPath: 'snapshot' }, weather: NO_LOSS },
  'with restartGrace': { options: { restartGrace: 5_000 }, weather: NO_LOSS },
  'with packet loss': { options: { restartGrace: 5_000 }, weather: LOSS },
}

for (const [index, [title, { options, weather }]] of Object.entries(CASES).entries()) {
  test(`reports every restart to every member once, and nothing else, ${title}`, async () => {
    for (let i = 0; i < scaled(3); i++) {
      const logs: Logs = new Map()
      const sim = await simulate({
        ...{ seed: 1_000 * index + i + 1, nodes: MEMBERS, pool: 'apart', options, weather },
        program(cluster) {
          const log: string[] = []
          logs.set(cluster, log)
          record(cluster, log)
        },
      })
      await new History(sim, logs).play().finally(() => sim.end())
    }
  })
}

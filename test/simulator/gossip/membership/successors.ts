/**
 * One seeded history in which a member's process is replaced twice, judged only by public events:
 *
 * - No member reports a departure of a process that runs, or more departures than processes have ended.
 * - Every member comes to list the successor as ready, with its own tags, and keeps those.
 * - The end of the last process is reported promptly, and as the right event.
 */
import { mock } from 'node:test'
import type { Cluster, ClusterOptions, Member } from 'folkmoot'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { World } from '../../../../src/simulator/world.ts'
import { SeededRandom } from '../../../../src/util/random.ts'

const NAME = 'web'
const SNAPSHOT = 'snapshot'
const ENDS = [
  'kill',
  'kill',
  'announce',
  'leave',
  'late leave',
  'late leave',
  'cut leave',
  'cut drain',
  'force',
] as const
const CUT_OFF_MS = [0, 1, 50, 250, 450, 650, 900, 1_300]
const DOWNTIMES_MS = [0, 0, 20, 150, 210, 260, 400, 1_000, 4_000]
const LIFETIMES_MS = [50, 500, 3_000, 20_000]
/** A process that is killed before it has watchers is found by probes and a suspicion. */
const REPORT_LIMIT_MS = { leave: 2_500, failed: 15_000 }

type Departure = keyof typeof REPORT_LIMIT_MS

export interface Outcome {
  readonly violations: string[]
  /** For each observer, the time until it reported the end of the last process. */
  readonly delaysMs: Record<Departure, number[]>
}

class History {
  readonly outcome: Outcome = { violations: [], delaysMs: { leave: [], failed: [] } }
  readonly #random: SeededRandom
  readonly #steps: string[] = []
  readonly #observers: SimulatedProcess[] = []
  /** What tells the processes apart in an event. Untagged ones at one address look the same. */
  readonly #identities: string[] = []
  readonly #departures = new Map<string, { type: Departure; at: number }[]>()
  readonly #sim: Simulation
  readonly #options: ClusterOptions
  readonly #isTagged: boolean
  #running: string | undefined
  #allowedDepartures = 0
  #isForced = false

  constructor(sim: Simulation) {
    this.#sim = sim
    this.#random = new SeededRandom(sim.seed)
    this.#isTagged = this.#pick([true, true, false])
    this.#options = this.#pick([{}, { snapshotPath: SNAPSHOT }])
    this.#steps.push(JSON.stringify({ tagged: this.#isTagged, ...this.#options }))
  }

  async play(): Promise<void> {
    const sim = this.#sim
    for (let left = this.#pick([2, 3, 5, 8]); left > 0; left--) await this.#addObserver()
    let web = await this.#start(undefined, 'new address')
    await sim.advance('3s')
    for (let round = 0; round < 2; round++) {
      web = await this.#replace(web)
      const lifetimeMs = this.#pick(LIFETIMES_MS)
      this.#steps.push(`runs ${lifetimeMs} ms`)
      await sim.advance(lifetimeMs)
    }
    await this.#judgeEnd(web)
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]
  }

  #report(text: string): void {
    this.outcome.violations.push(`${text} (seed ${this.#sim.seed}: ${this.#steps.join('; ')})`)
  }

  async #addObserver(): Promise<void> {
    const seeds = this.#observers.slice(0, 1).map(({ address }) => address)
    const [observer] = await this.#sim.start(1)
    const { cluster, name } = observer
    this.#departures.set(name, [])
    for (const type of ['leave', 'failed'] as const)
      cluster.on(`member-${type}`, ({ members }) => {
        for (const member of members) if (member.name === NAME) this.#onDeparture(name, type, member)
      })
    let newestLife = 0
    for (const type of ['join', 'update'] as const)
      cluster.on(`member-${type}`, ({ members }) => {
        const life = Number(members.find((member) => member.name === NAME)?.tags.life ?? newestLife)
        if (life < newestLife) this.#report(`${type} of a predecessor at ${name}`)
        else newestLife = life
      })
    if (seeds.length > 0) await this.#sim.settled(cluster.join(seeds))
    this.#observers.push(observer)
  }

  #onDeparture(observer: string, type: Departure, member: Member): void {
    const departures = this.#departures.get(observer) ?? []
    departures.push({ type, at: this.#sim.now })
    const identity = identityOf(member)
    const isUnique = this.#identities.indexOf(identity) === this.#identities.lastIndexOf(identity)
    if (isUnique && identity === this.#running) this.#report(`false ${type} at ${observer}`)
    else if (departures.length > this.#allowedDepartures) this.#report(`surplus ${type} at ${observer}`)
  }

  async #replace(web: SimulatedProcess): Promise<SimulatedProcess> {
    const sim = this.#sim
    const [first] = this.#observers
    const place = this.#pick(['new address', 'new address', 'same address'] as const)
    const extra = this.#pick(['', '', 'newcomer', 'paused observer', 'isolated observer'] as const)
    const absent = this.#observers[this.#observers.length - 1]
    this.#steps.push(`${place}, ${extra}`)
    if (extra === 'paused observer') absent.pause()
    if (extra === 'isolated observer') sim.partition([absent])
    await this.#end(web, first.cluster)
    const downtimeMs = this.#pick(DOWNTIMES_MS)
    this.#steps.push(`down ${downtimeMs} ms`)
    await sim.advance(downtimeMs)
    if (extra === 'newcomer') await this.#addObserver()
    // The successor may get its first state from a member that has missed the end of its predecessor.
    absent.resume()
    sim.heal()
    return this.#start(web, place)
  }

  async #end(web: SimulatedProcess, other: Cluster): Promise<void> {
    const sim = this.#sim
    const { cluster } = web
    const end = this.#pick(ENDS)
    const cutOffMs = this.#pick(CUT_OFF_MS)
    this.#steps.push(`${end} ${cutOffMs}`)
    this.#running = undefined
    this.#isForced = end === 'force'
    // A failure is followed by a leave if the intent comes late.
    this.#allowedDepartures += end === 'kill' || end === 'announce' ? 1 : 2
    if (end === 'leave') await sim.settled(cluster.leave())
    if (end === 'announce') await sim.settled(cluster.shutdown({ restart: true }))
    if (end === 'cut leave' || end === 'late leave') cluster.leave().catch(() => undefined)
    // The dead message has begun to spread. A process that no member lists yet does not get that far.
    if (end === 'late leave')
      await sim.until(() => other.member(NAME)?.status === 'left', '3s').catch(() => undefined)
    if (end === 'cut drain') cluster.drain().catch(() => undefined)
    if (end.startsWith('cut')) await sim.advance(cutOffMs)
    web.kill()
    if (end !== 'force') return
    await sim.advance(cutOffMs)
    other.forceLeave(NAME).catch(() => undefined)
  }

  async #start(old: SimulatedProcess | undefined, place: string): Promise<SimulatedProcess> {
    const tags: Record<string, string> = this.#isTagged ? { life: String(this.#identities.length) } : {}
    const options = { ...this.#options, tags, seeds: [this.#pick(this.#observers).address] }
    const web = old !== undefined && place === 'same address' ? old : await this.#addHost(old)
    this.#running = `${web.address} ${tags.life}`
    this.#identities.push(this.#running)
    await web.restart(options)
    return web
  }

  /** A stopped process with the name at a new address. `simulate()` itself gives each one a new name. */
  async #addHost(old: SimulatedProcess | undefined): Promise<SimulatedProcess> {
    const { add } = World.prototype
    const named = mock.method(World.prototype, 'add', function (this: World) {
      return add.call(this, { nodeName: NAME })
    })
    const [web] = await this.#sim.start(1).finally(() => mock.reset())
    if (named.mock.callCount() !== 1) throw new Error('the simulation uses another World')
    web.kill()
    const snapshot = old?.disk.read(SNAPSHOT)
    if (snapshot !== undefined) web.disk.write(SNAPSHOT, snapshot)
    return web
  }

  async #judgeEnd(web: SimulatedProcess): Promise<void> {
    const sim = this.#sim
    const isListed = ({ cluster }: SimulatedProcess) =>
      cluster.members({ name: NAME, ready: true }).some((member) => identityOf(member) === this.#running)
    const isJoined = () => web.cluster.members({ status: 'alive' }).length > 1
    await sim
      .until(() => isJoined() && this.#observers.every(isListed), '5s')
      .catch((error) => this.#report(`not listed: ${error.code}`))
    // Events about the predecessor are emitted after the list shows their changes.
    await sim.advance(1)
    const type = this.#pick(['leave', 'failed'] as const)
    const endedAt = sim.now
    for (const departures of this.#departures.values()) departures.length = 0
    this.#running = undefined
    this.#allowedDepartures = 1
    if (type === 'failed') web.kill()
    else web.cluster.leave().catch(() => undefined)
    await sim.advance(REPORT_LIMIT_MS[type])
    for (const [observer, [report]] of this.#departures) {
      // A forced leave names no process, so it may be meant for this one.
      const isRight = report?.type === type || (report !== undefined && this.#isForced)
      if (isRight) this.outcome.delaysMs[type].push(report.at - endedAt)
      else this.#report(`${report?.type ?? 'nothing'} for ${type} at ${observer}`)
    }
  }
}

function identityOf({ address, port, tags }: Member): string {
  return `${address}:${port} ${tags.life}`
}

export async function playSuccessors(seed: number, loss = 0): Promise<Outcome> {
  const sim = await simulate({ seed, nodes: 0, pool: 'apart', weather: { loss, duplicates: loss } })
  const history = new History(sim)
  await history.play().finally(() => sim.end())
  return history.outcome
}

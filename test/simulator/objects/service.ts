/** The service of the campaign: its instances, their load, and the database in which they save. */
import type { Cluster } from 'folkmoot'
import type { SimulatedProcess, Simulation } from 'folkmoot/simulator'
import { runOutsideProcesses } from '../../../src/simulator/process/simulation.ts'
import { deferred } from '../../../src/util/deferred.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { Judge, ObjectRuleBroken } from '../../support/objects/judge.ts'
import { keysOf, openKinds, READ, STREAM, sleep } from '../../support/objects/lists.ts'
import { hasHistory, LOG_KEYS, type LogKinds, Logs, TIMER_KEYS } from './logs.ts'

const LIST_KEYS = keysOf(8)
const IDLE_TIMEOUT_MS = 2_000
/** For all processes together. */
const CALLS_PER_SECOND = 40
/** The attempts of calls that wait would take most of the CPU time, so a key has only a few such calls. */
const MAX_STUCK_CALLS = 2
const STUCK_MS = 250
/** The first member lacks the kinds, and the second only calls and watches. */
export const BYSTANDERS = 2
/** Longer than a stream and its call can take, so that no call spans two episodes. */
const CALL_TIMEOUT = '32s'

interface Instance {
  readonly id: string
  readonly lists: ReturnType<typeof openKinds>
  readonly logs: LogKinds
  isStopping: boolean
}

export class Service {
  readonly judge = new Judge()
  readonly logs = new Logs(this.judge)
  readonly random: SeededRandom
  declare sim: Simulation
  /** The calls until now. */
  lastId = 0
  readonly database = new Map<string, readonly number[]>()
  /** The last save of each key that has begun. */
  readonly saves = new Map<string, readonly number[]>()
  onOpen: ((process: string, key: string, hasState: boolean) => void) | undefined
  /** While it is set, the keys have time to become idle. */
  isQuiet = false
  /** While it is set, all calls go to these keys. */
  hotKeys: readonly string[] | undefined
  /** The current run of each process. */
  readonly #instances = new Map<SimulatedProcess, Instance>()
  readonly #pending = new Map<
    number,
    { readonly caller: string; readonly key: string; readonly at: number }
  >()
  readonly #concurrency: number
  readonly #maxSaveMs: number
  readonly #begun = deferred()
  #gateway: Instance | undefined
  #starts = 0
  #hasBegun = false

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.#concurrency = seed % 4 < 2 ? 1 : Number.POSITIVE_INFINITY
    this.#maxSaveMs = [50, 500, 1_500][this.random.below(3)]
    this.logs.storage.delay = [2, 20, 100][this.random.below(3)]
  }

  get holders(): SimulatedProcess[] {
    return this.sim.nodes.slice(BYSTANDERS).filter(({ isUp }) => isUp)
  }

  get pendingIds(): number[] {
    return [...this.#pending.keys()]
  }

  pick(count: number): SimulatedProcess[] {
    const { holders } = this
    return Array.from({ length: count }, () => holders.splice(this.random.below(holders.length), 1)).flat()
  }

  idOf(node: SimulatedProcess): string {
    return this.#instances.get(node)?.id ?? ''
  }

  /** The ID of the process that starts next, on this node. */
  nextIdOf({ name }: SimulatedProcess): string {
    return `${name}.${this.#starts + 1}`
  }

  readonly program = (cluster: Cluster, node: SimulatedProcess): void => {
    const { name } = node
    if (name === 'n1') return
    // The first holders have lists of each other's topics already, and add the kinds at the same moment.
    const isFirst = name !== 'n2' && !this.#hasBegun
    if (isFirst)
      void Promise.all([cluster.subscribers('other'), this.#begun.promise]).then(() =>
        this.#start(cluster, node, LIST_KEYS),
      )
    else this.#start(cluster, node, [])
  }

  async begin(): Promise<void> {
    await this.sim.advance('1s')
    this.#hasBegun = true
    this.#begun.resolve()
    await this.sim.advance('1s')
  }

  async stop(nodes: readonly SimulatedProcess[]): Promise<void> {
    const stopOne = async (node: SimulatedProcess) => {
      const { cluster } = node
      const instance = this.#instances.get(node)
      if (instance !== undefined) instance.isStopping = true
      const { how, error } = await cluster.drain()
      // Beside a sick process, a drain waits in vain for its link.
      if (this.judge.mayFail ? error !== undefined : how !== 'done')
        this.judge.break('a drain is done', `${how} ${error}`)
      while ([...this.#pending.values()].some(({ caller }) => caller === instance?.id)) await sleep(100)
      await cluster.shutdown()
    }
    await this.sim.settled(Promise.all(nodes.map(stopOne)))
    for (const node of nodes) this.#kill(node)
  }

  crash(node: SimulatedProcess): void {
    this.judge.onCrash(this.idOf(node))
    this.#kill(node)
  }

  /** Until the calls that have begun have ended. */
  async finishCalls(): Promise<void> {
    const { lastId } = this
    await this.sim.until(
      () => (this.#pending.keys().next().value ?? Number.POSITIVE_INFINITY) > lastId,
      CALL_TIMEOUT,
    )
  }

  /** From the gateway. */
  callEachKey(): void {
    const gateway = this.#gateway
    if (gateway !== undefined) for (const key of [...LIST_KEYS, ...LOG_KEYS]) void this.#call(gateway, key)
  }

  /** Reads the keys from the gateway. Throws ObjectRuleBroken with `rule` unless all respond in time. */
  async read(keys: readonly string[], rule: string, limit = '16s'): Promise<Map<string, readonly number[]>> {
    const gateway = this.#gateway
    if (gateway === undefined) throw new Error('the gateway has not started')
    const read = async (key: string): Promise<[string, readonly number[]]> => [
      key,
      LOG_KEYS.includes(key)
        ? await this.logs.read(gateway.logs, key)
        : (await gateway.lists(key).request(key, READ)).json<number[]>(),
    ]
    const lists = await this.sim.settled(Promise.all(keys.map(read)), limit).catch((error: unknown) => {
      this.judge.throwIfBroken()
      throw new ObjectRuleBroken(rule, `${error}`.split('\n')[0])
    })
    return new Map(lists)
  }

  async audit(): Promise<void> {
    this.isQuiet = true
    await this.finishCalls()
    const judgeLists = this.judge.beginAudit()
    const lists = await this.read([...LIST_KEYS, ...LOG_KEYS], 'each key responds after a fault')
    await this.logs.audit(this.sim, lists)
    // The history of a stored key has IDs of its own.
    judgeLists(new Map([...lists].filter(([key]) => !hasHistory(key))))
    this.logs.mayLose = false
    this.isQuiet = false
  }

  #start(cluster: Cluster, node: SimulatedProcess, firstKeys: readonly string[]): void {
    const { name } = node
    const id = `${name}.${++this.#starts}`
    const isHolder = name !== 'n2'
    const lists = openKinds(
      cluster,
      id,
      isHolder
        ? {
            idleTimeout: IDLE_TIMEOUT_MS,
            concurrency: this.#concurrency,
            load: (key) => [...(this.database.get(key) ?? [])],
            save: (key, list) => this.#save(node, key, [...list]),
            onOpen: (key, hasState) => {
              this.judge.onOpen(id, key)
              this.onOpen?.(id, key, hasState)
            },
            onClose: (key, reason) => this.judge.onClose(id, key, reason),
          }
        : undefined,
    )
    const logs = this.logs.open(cluster, isHolder ? IDLE_TIMEOUT_MS : undefined)
    const instance = { id, lists, logs, isStopping: false }
    this.#instances.set(node, instance)
    if (!isHolder) {
      this.#gateway = instance
      void this.#begun.promise.then(() => this.logs.watch(logs))
    }
    for (const key of firstKeys) void this.#call(instance, key)
    void this.#load(instance)
  }

  /** The write lands at some time during the save, also if its process is paused, but not after its end. */
  async #save(node: SimulatedProcess, key: string, list: readonly number[]): Promise<void> {
    const instance = this.#instances.get(node)
    const duration = Math.random() * this.#maxSaveMs
    const land = () => this.#instances.get(node) === instance && this.database.set(key, list)
    this.saves.set(key, list)
    runOutsideProcesses(() => setTimeout(land, Math.random() * duration))
    await sleep(duration + 2)
  }

  async #load(instance: Instance): Promise<void> {
    while (!instance.isStopping) {
      const chance = Math.random()
      const keys = this.hotKeys ?? (chance < 0.6 ? LIST_KEYS : chance < 0.94 ? LOG_KEYS : TIMER_KEYS)
      const key = keys[Math.floor(Math.random() ** 2 * keys.length)]
      const stuckAt = Date.now() - STUCK_MS
      const stuck = [...this.#pending.values()].filter((call) => call.key === key && call.at < stuckAt)
      const mayCall = stuck.length < MAX_STUCK_CALLS && stuck.every(({ caller }) => caller !== instance.id)
      if (!this.isQuiet && mayCall) void this.#call(instance, key)
      await sleep((Math.random() * 2_000 * this.#instances.size) / CALLS_PER_SECOND)
    }
  }

  #kill(node: SimulatedProcess): void {
    for (const [id, { caller }] of this.#pending) if (caller === this.idOf(node)) this.#pending.delete(id)
    this.#instances.delete(node)
    node.kill()
  }

  async #call(instance: Instance, key: string): Promise<void> {
    const id = ++this.lastId
    this.#pending.set(id, { caller: instance.id, key, at: Date.now() })
    if (LIST_KEYS.includes(key)) await this.#callList(instance, key, id)
    else await this.logs.call(instance.logs, key, id)
    this.#pending.delete(id)
  }

  async #callList({ lists }: Instance, key: string, id: number): Promise<void> {
    try {
      if (Math.random() < 0.02)
        for await (const _part of await lists(key).request(key, STREAM, { stream: true, timeout: 15_000 }));
      const [position, process] = (await lists(key).request(key, id)).json<[number, string]>()
      this.judge.onConfirmed({ id, key, position, process })
    } catch (error) {
      this.judge.onFailed(id, `${key}: ${error}`, Object(error).mayHaveRun)
    }
  }
}

/** Holders of stored objects on machines of their own, and the calls that this process makes through each. */
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { inNamespace, type Machine } from '../../support/networks/virtual-network.ts'
import { CallHistory, type RecordedCall } from '../../support/objects/linearizability.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { PostgresServer } from '../../support/servers/postgres-server.ts'
import type { StressPool } from '../pool.ts'
import type { HolderFunctions, Reply } from './program.ts'

export const RECOVERY_MS = 90_000
const KEYS = Array.from({ length: 12 }, (_, i) => `방${i}`)
const CALL_INTERVAL_MS = 20
/** For each holder. Calls of a key that waits must not stop the others, so they start whether or not those end. */
const MAX_PENDING_CALLS = 500
/** In proportion. Logs stay short, since keys are forgotten. */
const ACTIONS = Object.entries({ write: 10, read: 5, fail: 1, forget: 1, stream: 1, plan: 2 }).flatMap(
  ([action, count]): string[] => Array(count).fill(action),
)

export interface Holder {
  readonly name: string
  readonly machine: Machine
  readonly address: string
  readonly child: ChildProcess
  readonly calls: Calls<HolderFunctions>
  readonly pending: Set<Promise<unknown>>
  readonly timer: NodeJS.Timeout
}

/** The outcomes of the calls that have started during one fault. */
export class Tally {
  readonly confirmedBy = new Map<string, number>()
  readonly failures = { stale: 0, refused: 0, unknown: 0 }
  firstError: string | undefined

  add({ name }: Holder, { outcome }: RecordedCall, error: unknown): void {
    if (typeof outcome === 'string') this.failures[outcome] += 1
    else this.confirmedBy.set(name, (this.confirmedBy.get(name) ?? 0) + 1)
    if (error !== undefined) this.firstError ??= String(error)
  }

  toString(): string {
    return JSON.stringify({ ...Object.fromEntries(this.confirmedBy), ...this.failures })
  }
}

export class Service {
  readonly history = new CallHistory()
  /** The IDs of the confirmed calls that have set an alarm. */
  readonly planned: number[] = []
  /** Oldest first. */
  readonly holders: Holder[] = []
  readonly pool: StressPool
  readonly database: PostgresServer
  tally = new Tally()
  readonly #key = randomBytes(32)
  #started = 0
  #lastId = 0

  constructor(pool: StressPool, database: PostgresServer) {
    this.pool = pool
    this.database = database
  }

  async start(machine: Machine): Promise<void> {
    const name = `holder-${++this.#started}`
    const [execPath, ...execArgv] = [...inNamespace(machine.namespace), process.execPath]
    const child = fork(new URL('./program.js', import.meta.url), {
      execPath,
      execArgv,
      serialization: 'advanced',
    })
    killAtExit(child)
    const calls = new Calls<HolderFunctions>(child, name)
    await calls.ready
    const seeds = this.holders.map(({ address }) => address)
    const options = { nodeName: name, bind: `${machine.ip}:0`, encryptionKeys: [this.#key], seeds }
    const address = await calls.call('start', options, this.database.url())
    const timer = setInterval(() => this.#send(holder), CALL_INTERVAL_MS)
    const holder: Holder = { name, machine, address, child, calls, pending: new Set(), timer }
    this.holders.push(holder)
  }

  async drain(holder: Holder): Promise<void> {
    await this.stopCalls(holder)
    const how = await holder.calls.call('drain')
    this.pool.record.check('each drain is done', how, how === 'done' ? 'met' : 'not met')
    await this.kill(holder)
  }

  async kill(holder: Holder): Promise<void> {
    this.pool.record.errors.push(...(await holder.calls.call('errors')))
    clearInterval(holder.timer)
    this.holders.splice(this.holders.indexOf(holder), 1)
    await kill(holder.child)
  }

  async stopCalls({ timer, pending }: Holder): Promise<void> {
    clearInterval(timer)
    await Promise.all(pending)
  }

  /** Waits until all holders list each other, the earlier calls have ended, and each holder reads each key. */
  async recover(): Promise<void> {
    const startedAt = performance.now()
    const within = RECOVERY_MS
    const { holders } = this
    for (const { name, calls } of holders) {
      const listsAll = async () => (await calls.call('holders')).every((count) => count === holders.length)
      await eventually(`${name} lists all holders`, listsAll, { within })
    }
    await Promise.all(holders.flatMap(({ pending }) => [...pending]))
    for (const holder of holders) {
      const readsAll = async () =>
        (await Promise.all(KEYS.map((key) => this.#call(holder, key, 'read')))).every(Boolean)
      await eventually(`${holder.name} reads all keys`, readsAll, { within })
    }
    this.pool.record.recoveries.push({
      bound: within,
      agreedAfter: performance.now() - startedAt,
      differing: [],
    })
    // Each fault meets objects that are in use.
    await sleep(1_000)
  }

  #send(holder: Holder): void {
    const { random } = this.pool
    if (holder.pending.size >= MAX_PENDING_CALLS) return
    const key = KEYS[Math.min(random.below(KEYS.length), random.below(KEYS.length))]
    const ended = this.#act(holder, key, ACTIONS[random.below(ACTIONS.length)])
    holder.pending.add(ended)
    void ended.then(() => holder.pending.delete(ended))
  }

  async #act(holder: Holder, key: string, action: string): Promise<unknown> {
    if (action === 'write' || action === 'read' || action === 'fail' || action === 'forget')
      return this.#call(holder, key, action)
    const id = ++this.#lastId
    if (action === 'stream') return this.history.follow(key, () => partsOf(holder, key, id))
    const reply = await holder.calls.call('plan', key, id).catch(() => undefined)
    return reply !== undefined && 'value' in reply && this.planned.push(id)
  }

  /** Resolves with whether the call was confirmed. */
  async #call(holder: Holder, key: string, method: RecordedCall['type'] | 'fail'): Promise<boolean> {
    const { tally } = this
    const { call, error } = await this.history.record(key, method === 'fail' ? 'read' : method, (id) =>
      holder.calls.call('call', key, method, id).then(unwrap),
    )
    tally.add(holder, call, error)
    return error === undefined
  }
}

async function* partsOf({ calls }: Holder, key: string, id: number): AsyncGenerator<number[]> {
  for (;;) {
    const part = unwrap(await calls.call('nextPart', key, id))
    if (part === undefined) return
    yield part
  }
}

function unwrap<Value>(reply: Reply<Value>): Value {
  if ('failure' in reply) throw Object.assign(new Error(), reply.failure)
  return reply.value
}

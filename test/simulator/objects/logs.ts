/**
 * The campaign's kinds with `initial` and `methods`: `plain` in memory, and `stored` with a storage. Their logs
 * get writes, reads, errors, streams and watches. Their timers get only alarms, so that nothing else opens them.
 * Their ledgers get calls of a method that is declared as idempotent, and of the same one that is not.
 */
import type { Cluster } from 'folkmoot'
import { type Objects, objects } from 'folkmoot/objects'
import { memoryStorage, type Simulation } from 'folkmoot/simulator'
import type { Judge } from '../../support/objects/judge.ts'
import {
  CallHistory,
  findViolations,
  LOG,
  type Log,
  outcomeOf,
  type RecordedCall,
} from '../../support/objects/linearizability.ts'
import { kindOf, sleep } from '../../support/objects/lists.ts'

const LOG_KINDS = ['plain', 'stored'] as const
const keysOf = (noun: string, count: number): string[] =>
  Array.from({ length: 2 * count }, (_, i) => `${LOG_KINDS[i % 2]} ${noun} ${i}`)
export const LEDGER_KEYS = keysOf('장부', 2)
export const LOG_KEYS = [...keysOf('일지', 4), ...LEDGER_KEYS]
export const TIMER_KEYS = keysOf('timer', 4)
const WATCHED_KEYS = LOG_KEYS.slice(0, 4)
/** Long enough for an alarm to cross a deploy or a fault. */
const MAX_ALARM_DELAY_MS = 8_000
/** Includes the backoff of alarms that throw. */
const MAX_ALARM_WAIT = '15s'
/** Far less than the time after which a watch reads without a notice. */
const MAX_WATCH_WAIT = '5s'
/** A crash then meets a running call of a ledger in most episodes. */
const MAX_BOOKING_MS = 400

interface State extends Log {
  reminders: { id: number; at: Date }[]
}

const INITIAL: State = { ...LOG.initial, reminders: [] }
const IDEMPOTENT = ['book'] as const

function methodsOf(judge: Judge) {
  /** Returns the position of the ID. */
  const enter = async ({ writes }: State, id: number, isDeclared: boolean): Promise<number> => {
    judge.onRun(id, isDeclared)
    await sleep(Math.random() ** 2 * MAX_BOOKING_MS)
    return writes.includes(id) ? writes.indexOf(id) : writes.push(id) - 1
  }
  return {
    ...LOG.methods,
    remind: ({ reminders }: State, id: number, at: Date): number => reminders.push({ id, at }),
    book: (state: State, id: number) => enter(state, id, true),
    tip: (state: State, id: number) => enter(state, id, false),
  }
}

type LogKind = Objects<ReturnType<typeof methodsOf>>
export type LogKinds = (key: string) => LogKind

/** Whether the history of linearizable calls judges this key. `Judge` has the others. */
export function hasHistory(key: string): boolean {
  return kindOf(key) === 'stored' && !LEDGER_KEYS.includes(key)
}

export class Logs {
  readonly storage = memoryStorage()
  /** Whether states in memory may be lost, so that their watches step back. */
  mayLose = false
  /** Whether the calls of the stored kind may fail, while no other may. */
  isStorageSick = false
  /** Whether declared calls must come through the current fault, which fails others. */
  mustRepeat = false
  readonly #judge: Judge
  readonly #history = new CallHistory()
  /** The last result of each watch. */
  readonly #shown = new Map<string, readonly number[]>()
  /** The reminders whose alarm has thrown. */
  readonly #thrown = new Set<number>()

  constructor(judge: Judge) {
    this.#judge = judge
  }

  /** Without `idleTimeout`, the process only calls. */
  open(cluster: Cluster, idleTimeout?: number): LogKinds {
    const [plain, stored] = LOG_KINDS.map((kind) =>
      idleTimeout === undefined
        ? objects<LogKind>(cluster, kind, { idempotent: IDEMPOTENT })
        : objects(cluster, kind, {
            storage: kind === 'stored' ? this.storage : undefined,
            idleTimeout,
            initial: INITIAL,
            methods: methodsOf(this.#judge),
            idempotent: IDEMPOTENT,
            alarmAt: ({ reminders }) => Math.min(...reminders.map(({ at }) => at.getTime())),
            alarm: this.#alarm(),
          }),
    )
    return (key) => (kindOf(key) === 'plain' ? plain : stored)
  }

  /** Makes one random call. */
  async call(kinds: LogKinds, key: string, id: number): Promise<void> {
    try {
      if (TIMER_KEYS.includes(key)) await this.#remind(kinds, key, id)
      else if (LEDGER_KEYS.includes(key)) await this.#callLedger(kinds, key, id)
      else if (kindOf(key) === 'plain') await this.#callPlain(kinds, key, id)
      else await this.#callStored(kinds, key)
    } catch (error) {
      const outcome = outcomeOf(error)
      const mayHaveRun = outcome === 'stale' ? false : Object(error).mayHaveRun
      if (kindOf(key) === 'stored') this.#judge.count(`stored call ${outcome}`)
      this.#judge.onFailed(id, `${key}: ${error}`, mayHaveRun, this.isStorageSick && kindOf(key) === 'stored')
    }
  }

  /** In a process that no fault hits. */
  watch(kinds: LogKinds): void {
    for (const key of WATCHED_KEYS) {
      const results = () => this.#judgeResults(key, kinds(key).watch(key).read())
      // Only the history of a stored key is judged.
      const history = kindOf(key) === 'stored' ? this.#history : new CallHistory()
      void history
        .follow(key, results)
        .then(({ error }) => this.#judge.break('a watch outlasts each fault', `${key}: ${error}`))
    }
  }

  async read(kinds: LogKinds, key: string): Promise<readonly number[]> {
    const send = () => kinds(key).get(key).read()
    if (!hasHistory(key)) return send()
    const { call, error } = await this.#history.record(key, 'read', send)
    if (typeof call.outcome === 'string') throw error
    return call.outcome
  }

  /** No call runs or starts meanwhile. `logs` were read after the last one. */
  async audit(sim: Simulation, logs: ReadonlyMap<string, readonly number[]>): Promise<void> {
    const judge = this.#judge
    const behind = () => WATCHED_KEYS.filter((key) => `${this.#shown.get(key)}` !== `${logs.get(key)}`)
    const [violation] = findViolations(this.#history.calls)
    if (violation !== undefined) judge.break('the calls of a stored key are linearizable', violation)
    await sim
      .until(() => behind().length === 0, MAX_WATCH_WAIT)
      .catch(() => judge.break('a watch shows the last change', `${behind()}`))
    await this.awaitAlarms(sim, Date.now())
  }

  async awaitAlarms(sim: Simulation, until = Date.now() + MAX_ALARM_DELAY_MS): Promise<void> {
    const awaited = () => this.#judge.awaitedAlarms(until)
    if (awaited().length > 0) await sim.advance(Math.max(0, until - Date.now()))
    await sim
      .until(() => awaited().length === 0, MAX_ALARM_WAIT)
      .catch(() => this.#judge.break('an alarm runs at least once', `${awaited()}`))
  }

  #alarm(): (this: { key: string }, state: State) => void {
    const judge = this.#judge
    const thrown = this.#thrown
    return function (state) {
      const due = state.reminders.filter(({ at }) => at.getTime() <= Date.now()).map(({ id }) => id)
      state.reminders = state.reminders.filter(({ id }) => !due.includes(id))
      if (due[0] % 10 !== 0 || thrown.has(due[0])) return judge.onAlarm(this.key, due)
      thrown.add(due[0])
      judge.count('alarms that threw')
      throw new Error('the alarm has failed on purpose')
    }
  }

  async #remind(kinds: LogKinds, key: string, id: number): Promise<void> {
    // One in four is due at once, and so before its state is stored.
    const at = new Date(Date.now() + (id % 4 === 1 ? 0 : Math.random() * MAX_ALARM_DELAY_MS))
    await kinds(key).get(key).remind(id, at)
    this.#judge.onAlarmSet(id, key, at.getTime())
  }

  async #callLedger(kinds: LogKinds, key: string, id: number): Promise<void> {
    const judge = this.#judge
    const method = Math.random() < 0.7 ? 'book' : 'tip'
    try {
      judge.onConfirmed({ id, key, position: await kinds(key).get(key)[method](id), process: '' })
    } catch (error) {
      const { message, mayHaveRun } = Object(error)
      if (mayHaveRun === false) judge.onNotRun(id)
      if (!`${message}`.includes(method)) judge.break('a failed call names its method', `${error}`)
      if (method === 'tip') throw error
      if (this.mustRepeat) judge.break('a declared call outlasts one fault', `${key}: ${error}`)
      // An earlier attempt may have been stored, even if the last one was stale.
      judge.onFailed(id, `${key}: ${error}`, mayHaveRun, this.isStorageSick && kindOf(key) === 'stored')
    }
  }

  async #callPlain(kinds: LogKinds, key: string, id: number): Promise<void> {
    const log = kinds(key).get(key)
    if (Math.random() < 0.8) {
      const position = (await log.write(id)).length - 1
      return this.#judge.onConfirmed({ id, key, position, process: '' })
    }
    // A negative ID must never be seen.
    await log.fail(-id).catch((error: unknown) => {
      if (typeof outcomeOf(error) === 'string') throw error
    })
  }

  async #callStored(kinds: LogKinds, key: string): Promise<void> {
    const log = kinds(key).get(key)
    const record = async (type: RecordedCall['type'], send: (id: number) => Promise<number[]>) => {
      const { error } = await this.#history.record(key, type, send)
      if (error !== undefined) throw error
      this.#judge.count(`stored ${type}`)
    }
    const chance = Math.random()
    if (chance < 0.55) await record('write', (id) => log.write(id))
    else if (chance < 0.75) await record('read', () => log.read())
    else if (chance < 0.85) await record('read', (id) => log.fail(id))
    else if (chance < 0.92) await record('forget', () => log.forget())
    // A deletion, or a call that is undone, ends a stream with an error.
    else await this.#history.follow(key, () => kinds(key).stream(key, { timeout: 15_000 }).tail(4, 200))
  }

  async *#judgeResults(key: string, results: AsyncIterable<number[]>): AsyncGenerator<number[]> {
    const judge = this.#judge
    for await (const log of results) {
      const before = this.#shown.get(key) ?? []
      judge.count('results of watches')
      if (log.some((id) => id < 0)) judge.break('a watch shows nothing that was undone', key)
      if (kindOf(key) === 'plain' && !this.mayLose && before.some((id, i) => log[i] !== id))
        judge.break('a watch never steps back', key)
      this.#shown.set(key, log)
      yield log
    }
  }
}

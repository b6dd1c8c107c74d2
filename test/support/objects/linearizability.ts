/**
 * Checks that the calls of each key of a stored kind are linearizable. It sees only calls and replies.
 *
 * Each object is a log of the IDs of its writes, and each reply is that whole log. To record a history:
 *
 *     const logs = objects(cluster, 'logs', { storage, ...LOG })        // in each holder
 *
 *     const history = new CallHistory()
 *     await history.record(key, 'write', (id) => logs.get(key).write(id))
 *     await history.record(key, 'read', () => logs.get(key).read())
 *     await history.record(key, 'read', (id) => logs.get(key).fail(id))  // its error has the log
 *     await history.record(key, 'forget', () => logs.get(key).forget())
 *     await history.follow(key, () => logs.stream(key).tail(3, 100))     // or a watch of `read`
 *     assert.deepEqual(findViolations(history.calls), [])
 *
 * Neither method rejects. Read each key once more at the end, and forget now and then, so that logs stay short.
 * If a call goes through another process, its error must keep `data`, `mayHaveRun` and `cause.code`.
 * The `calls` of several histories can be joined, if they have one clock and different IDs. A call is listed
 * before it is sent. Those of a process that is killed must be known too, so record in one that is not.
 */
import type { MethodContext } from 'folkmoot/objects'

export interface Log {
  writes: number[]
}

/** The options `initial` and `methods` of the kind. */
export const LOG = {
  initial: { writes: [] } as Log,
  methods: {
    write(log: Log, id: number): number[] {
      log.writes.push(id)
      return log.writes
    },
    read: (log: Log): number[] => log.writes,
    /** Throws after a change, which must be undone. */
    fail(log: Log, id: number): number[] {
      const data = [...log.writes]
      log.writes.push(id)
      throw Object.assign(new Error('the method has failed on purpose'), { data })
    },
    forget(this: MethodContext, log: Log): number[] {
      this.forget()
      return log.writes
    },
    async *tail(log: Log, parts: number, pauseMs: number): AsyncGenerator<number[]> {
      for (let part = 0; part < parts; part++) {
        if (part > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs))
        yield [...log.writes]
      }
    },
  },
}

/** `unknown` is also the outcome of a call that has not ended. A `stale` or `refused` one has changed nothing. */
export type Outcome = readonly number[] | 'unknown' | 'stale' | 'refused'

export interface RecordedCall {
  readonly id: number
  readonly key: string
  readonly type: 'write' | 'read' | 'forget'
  readonly start: number
  /** Only counts if the outcome is a log. */
  end: number
  outcome: Outcome
  /** For a part of a stream or a watch: the ID of the first part. Each is a read since the start of the stream. */
  readonly stream?: number
}

export function outcomeOf(error: unknown): Outcome {
  const { data, mayHaveRun, cause } = Object(error)
  if (Array.isArray(data)) return data
  if (cause?.code === 'ERR_OBJECT_STALE') return 'stale'
  return mayHaveRun === false ? 'refused' : 'unknown'
}

export class CallHistory {
  readonly calls: RecordedCall[] = []
  readonly #now: () => number
  #nextId: number

  /** The default clock counts the events of this history, which orders them exactly. */
  constructor({ now, firstId = 1 }: { now?: () => number; firstId?: number } = {}) {
    let events = 0
    this.#now = now ?? (() => ++events)
    this.#nextId = firstId
  }

  /** Resolves with the call, and with its error if it has no log. */
  async record(
    key: string,
    type: RecordedCall['type'],
    send: (id: number) => Promise<readonly number[]>,
  ): Promise<{ call: RecordedCall; error?: unknown }> {
    const start = this.#now()
    const call: RecordedCall = { id: this.#nextId++, key, type, start, end: start, outcome: 'unknown' }
    this.calls.push(call)
    try {
      call.outcome = await send(call.id)
      return { call }
    } catch (error) {
      call.outcome = outcomeOf(error)
      return typeof call.outcome === 'string' ? { call, error } : { call }
    } finally {
      call.end = this.#now()
    }
  }

  /** Resolves at the end of the parts, with their error if there is one. */
  async follow(key: string, open: () => AsyncIterable<readonly number[]>): Promise<{ error?: unknown }> {
    const start = this.#now()
    let stream: number | undefined
    try {
      for await (const outcome of open()) {
        const id = this.#nextId++
        stream ??= id
        this.calls.push({ id, key, type: 'read', start, end: this.#now(), outcome, stream })
      }
      return {}
    } catch (error) {
      return { error }
    }
  }
}

type Reply = RecordedCall & { readonly outcome: readonly number[] }

/** Calls that follow each other without any other between them: a log from its first write to its deletion. */
interface Block {
  readonly name: string
  /** The latest start and the earliest end of its calls. */
  readonly start: number
  readonly end: number
  /** Whether it leaves the key empty. Otherwise it is the last, or a `forget` with an unknown outcome follows. */
  readonly isClosed: boolean
}

class Violation extends Error {}

/** Returns one sentence for each key whose calls have no order that explains their replies. */
export function findViolations(calls: readonly RecordedCall[]): string[] {
  return [...groupBy(calls, ({ key }) => key)].flatMap(([key, ofKey]) => {
    try {
      checkKey(ofKey)
      return []
    } catch (error) {
      if (error instanceof Violation) return [`${key}: ${error.message}`]
      throw error
    }
  })
}

/** The IDs are unique, so the replies fix the order within a log, and no search is needed. */
function checkKey(calls: readonly RecordedCall[]): void {
  const replies = calls.filter((call): call is Reply => typeof call.outcome !== 'string')
  const writes = new Map(calls.filter(({ type }) => type === 'write').map((call) => [call.id, call]))
  for (const { type, id, outcome } of replies)
    if (type === 'write' && outcome.at(-1) !== id) throw new Violation(`the reply of write ${id} lacks it`)
  const placed = new Set<number>()
  const blocks = [...groupBy(replies, ({ outcome }) => outcome.at(0))].flatMap(([first, ofLog]) =>
    first === undefined
      ? ofLog.map(({ id, start, end }) => ({ name: `the empty reply of ${id}`, start, end, isClosed: true }))
      : [blockOf(ofLog, writes, placed)],
  )
  const forgets = calls.filter(({ type, outcome }) => type === 'forget' && outcome === 'unknown')
  orderBlocks(
    blocks,
    forgets.map(({ start }) => start),
  )
  for (const [stream, parts] of groupBy(replies, (reply) => reply.stream))
    if (stream !== undefined) checkParts(parts)
}

/** `replies`: those whose logs begin with the same write. `placed`: the writes of all logs until now. */
function blockOf(replies: Reply[], writes: ReadonlyMap<number, RecordedCall>, placed: Set<number>): Block {
  const longest = replies.reduce((a, b) => (b.outcome.length > a.outcome.length ? b : a))
  const log = longest.outcome
  for (const { id, outcome } of replies)
    if (outcome.some((write, i) => write !== log[i]))
      throw new Violation(`the replies of ${id} and ${longest.id} show different writes`)
  const forgets = replies.filter(({ type }) => type === 'forget')
  if (forgets.length > 1) throw new Violation(`${forgets[0].id} and ${forgets[1].id} have deleted one log`)
  if (forgets.some(({ outcome }) => outcome.length < log.length))
    throw new Violation(`the reply of ${longest.id} continues the log that ${forgets[0].id} has deleted`)
  const reads = groupBy(
    replies.filter(({ type }) => type === 'read'),
    ({ outcome }) => outcome.length,
  )
  // The calls of one step can have any order.
  const steps = log.flatMap((id, i) => [[placeWrite(id, writes, placed)], reads.get(i + 1) ?? []])
  let latest = steps[0][0]
  let end = Number.POSITIVE_INFINITY
  for (const step of [...steps, forgets]) {
    for (const call of step) {
      if (endOf(call) < latest.start)
        throw new Violation(`${call.id} had ended when ${latest.id} began, but has seen a later state`)
      end = Math.min(end, endOf(call))
    }
    for (const call of step) if (call.start > latest.start) latest = call
  }
  return { name: `the log of ${log[0]}`, start: latest.start, end, isClosed: forgets.length > 0 }
}

function placeWrite(
  id: number,
  writes: ReadonlyMap<number, RecordedCall>,
  placed: Set<number>,
): RecordedCall {
  const write = writes.get(id)
  if (write === undefined)
    throw new Violation(`a reply shows ${id}, which was undone or is no write of this key`)
  if (write.outcome === 'stale' || write.outcome === 'refused')
    throw new Violation(`a reply shows write ${id}, which has failed as ${write.outcome}`)
  if (placed.has(id)) throw new Violation(`write ${id} has run twice`)
  placed.add(id)
  return write
}

/** A call with an unknown outcome can take effect at any later time. */
function endOf({ outcome, end }: RecordedCall): number {
  return outcome === 'unknown' ? Number.POSITIVE_INFINITY : end
}

/**
 * A block can come next if no other had a reply before it began. Taking a closed one never hurts. Otherwise
 * the earliest reply decides, which leaves the most time for a `forget` with an unknown outcome.
 */
function orderBlocks(blocks: readonly Block[], forgetStarts: readonly number[]): void {
  const rest = blocks.toSorted((a, b) => a.end - b.end)
  const forgets = forgetStarts.toSorted((a, b) => a - b)
  const canBeNext = (block: Block): boolean => block.start <= rest[block === rest[0] ? 1 : 0].end
  while (rest.length > 1) {
    const next = rest.find((block) => block.isClosed && canBeNext(block)) ?? rest.find(canBeNext)
    if (next === undefined) throw new Violation(`${rest[0].name} overlaps with ${rest[1].name}`)
    rest.splice(rest.indexOf(next), 1)
    if (!next.isClosed && (forgets.shift() ?? Number.POSITIVE_INFINITY) > rest[0].end)
      throw new Violation(`${next.name} is lost: nothing has deleted it before ${rest[0].name}`)
  }
}

function checkParts(parts: readonly Reply[]): void {
  const ended = new Set<number | undefined>()
  let before: readonly number[] = []
  for (const { id, outcome } of parts) {
    if (before.length > 0 && outcome[0] !== before[0]) ended.add(before[0])
    if (ended.has(outcome[0]) || (outcome[0] === before[0] && outcome.length < before.length))
      throw new Violation(`part ${id} steps back`)
    before = outcome
  }
}

/** Node.js 20 lacks `Map.groupBy()`. */
function groupBy<Item, Key>(items: readonly Item[], keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? []
    groups.set(keyOf(item), group)
    group.push(item)
  }
  return groups
}

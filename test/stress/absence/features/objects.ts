/** Carts grow and are watched, and sessions are written once and forgotten later. Both are logs of their writes. */
import type { MethodContext, ObjectStorage } from 'folkmoot/objects'
import {
  findViolations,
  LOG,
  type Log,
  type Outcome,
  outcomeOf,
  type RecordedCall,
} from '../../../support/objects/linearizability.ts'
import {
  DOUBLED,
  type Feature,
  type Finding,
  pick,
  REORDERED,
  REPORTED,
  REVIVED,
  SILENT,
  STUCK,
} from '../feature.ts'
import { type Entry, ofType, type Run } from '../history.ts'

const CARTS = Array.from({ length: 8 }, (_, i) => `장바구니 ${i}`)
const SESSIONS_PER_INSTANCE = 3
/** The longest absence that the keys in memory wait for. */
const SAFE_SECONDS = 15

type Method = RecordedCall['type']

export type ObjectFact =
  | { type: 'sent'; id: number; key: string; method: Method }
  /** In the holder. */
  | { type: 'ran'; id: number; key: string }
  | { type: 'reply'; id: number; outcome: Outcome }
  | { type: 'watched'; id: number; key: string; stream: number; outcome: readonly number[] }

/** `storage` is called in each instance. */
export function objectsIn(name: string, storage?: () => ObjectStorage): Feature<ObjectFact> {
  return {
    name,
    ...(storage === undefined && { safeSeconds: SAFE_SECONDS }),

    start({ cluster, library, record, every, call, newId, signal }) {
      const noted = (method: Method) =>
        function (this: MethodContext, log: Log, id: number): number[] {
          record({ type: 'ran', id, key: this.key })
          return LOG.methods[method].call(this, log, id)
        }
      const logs = library.objects(cluster, storage ? 'stored' : 'memory', {
        storage: storage?.(),
        initial: LOG.initial,
        methods: {
          write: noted('write'),
          read: noted('read'),
          forget: noted('forget'),
          show: LOG.methods.read,
        },
      })
      const send = (key: string, method: Method) =>
        call(async (id) => {
          record({ type: 'sent', id, key, method })
          try {
            record({ type: 'reply', id, outcome: await logs.get(key)[method](id) })
          } catch (error) {
            record({ type: 'reply', id, outcome: outcomeOf(error) })
            throw error
          }
        })
      const watch = (key: string) =>
        call(async (stream) => {
          for await (const outcome of logs.watch(key, { signal }).show())
            record({ type: 'watched', id: newId(), key, stream, outcome })
        })
      const sessions: string[] = []
      let loggedOut = 0
      every(1_000, () => send(pick(CARTS), Math.random() < 0.8 ? 'write' : 'read'))
      every(2_500, async () => {
        const logout =
          sessions.length - loggedOut >= SESSIONS_PER_INSTANCE && send(sessions[loggedOut++], 'forget')
        const key = `session ${newId()}`
        if (await send(key, 'write')) sessions.push(key)
        await logout
      })
      return {
        begin: () => void watch(pick(CARTS)),
        report: () => Promise.all([...CARTS, ...sessions].map((key) => send(key, 'read'))),
      }
    },

    audit: (entries, run) => auditLogs(entries, run, storage !== undefined),
  }
}

function* auditLogs(entries: readonly Entry<ObjectFact>[], run: Run, isStored: boolean): Iterable<Finding> {
  const ran = new Set<number>()
  for (const { id } of ofType(entries, 'ran')) {
    if (ran.has(id) || run.calls.get(id)?.settled?.mayHaveRun === false) yield [DOUBLED, `call ${id}`]
    ran.add(id)
  }
  const calls = callsOf(entries, run)
  const crashed = ofType(entries, 'ran').filter(
    ({ process }) => !isStored && run.lifeOf(process).end?.how === 'crash',
  )
  for (const key of new Set(calls.map((call) => call.key))) {
    // What a crashed process has run in its memory ends with it, and the watches of that key step back.
    const ended = crashed.filter((one) => one.key === key).map(({ id }) => id)
    const isJudged = ({ id, stream }: RecordedCall) => (stream ? ended.length === 0 : !ended.includes(id))
    const ofKey = calls.filter((call) => call.key === key && isJudged(call))
    // If the newer copy has crashed, only the storage shows that the other one is outdated.
    const stale = ofKey.filter(({ start, outcome }) => outcome === 'stale' && start > run.recoveredAt)
    if (stale.length > 0)
      yield [isStored && stale.length === 1 ? 'an outdated copy fails one later call' : STUCK, key]
    const findings = [...auditKey(ofKey)]
    yield* findings
    if (findings.every(([what]) => what === REPORTED))
      for (const violation of findViolations(ofKey)) yield [REORDERED, violation]
  }
}

/** A key is forgotten at most once, and is not written afterwards. */
function* auditKey(calls: readonly RecordedCall[]): Iterable<Finding> {
  const forget = calls.find(
    ({ type, outcome }) => type === 'forget' && outcome !== 'refused' && outcome !== 'stale',
  )
  const reads = calls.filter(
    ({ type, stream, outcome }) => type === 'read' && !stream && Array.isArray(outcome),
  )
  const last = forget ?? reads.at(-1)
  for (const { id, key, type, outcome, end } of calls) {
    if (type !== 'write' || last === undefined || typeof last.outcome === 'string') continue
    const count = last.outcome.filter((write) => write === id).length
    if (count > 1) yield [DOUBLED, `write ${id} of ${key}`]
    if (count === 0 && typeof outcome === 'string') yield [REPORTED, `write ${id} of ${key}`]
    else if (count === 0 && end < last.start) yield [SILENT, `write ${id} of ${key}`]
  }
  if (forget === undefined || forget.outcome === 'unknown') return
  if (reads.some(({ start, outcome }) => start > forget.end && outcome.length > 0))
    yield [REVIVED, forget.key]
}

function callsOf(entries: readonly Entry<ObjectFact>[], run: Run): RecordedCall[] {
  const replies = new Map(ofType(entries, 'reply').map((reply) => [reply.id, reply]))
  const calls = ofType(entries, 'sent').map(({ id, key, method, at }): RecordedCall => {
    const reply = replies.get(id)
    return { id, key, type: method, start: at, end: reply?.at ?? at, outcome: reply?.outcome ?? 'unknown' }
  })
  const parts = ofType(entries, 'watched').map(({ id, key, stream, outcome, at }): RecordedCall => {
    return { id, key, type: 'read', start: run.calls.get(stream)?.at ?? 0, end: at, outcome, stream }
  })
  return [...calls, ...parts]
}

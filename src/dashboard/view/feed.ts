/**
 * The data that the page gets from the member that serves it: the stream of events, round trips,
 * its load, and the history of one member.
 */
import { signal } from '@preact/signals'
import type {
  EventRecord,
  HistoryRecord,
  LinkRecord,
  MemberRecord,
  MessagingRecord,
  PathRecord,
  PresenceRecord,
  SnapshotRecord,
} from '../records.ts'

/** `token`: the page needs one. `closed`: it may not be seen from here at all. */
export type FeedState = 'connecting' | 'open' | 'lost' | 'token' | 'closed'

export interface Details {
  readonly member: MemberRecord
  readonly path: PathRecord | null
  readonly history: readonly HistoryRecord[]
  readonly links: readonly LinkRecord[]
}

export interface Listener {
  snapshot(snapshot: SnapshotRecord): void
  event(event: EventRecord): void
  paths(paths: readonly PathRecord[]): void
}

/** The delay before reconnecting after a response that was not a stream. */
const RETRY_DELAY_MS = 2_000
/** A slower response means that the connection is dead. */
const REQUEST_TIMEOUT_MS = 10_000
/**
 * The polling interval for round trips. It grows per member, since each makes the response longer.
 */
const PATHS_INTERVAL_MS = { all: 4_000, member: 5 }

/** The handler may be below any path, with and without a slash at the end. */
const base = location.pathname.replace(/\/$/, '')

export const feedState = signal<FeedState>('connecting')
/** When the connection was lost, in milliseconds since 1970. */
export const lostAt = signal(0)

let source: EventSource | undefined

/** Connects, and stays connected. */
export function follow(listener: Listener): void {
  connect(listener)
  void watchPaths(listener)
}

function connect(listener: Listener): void {
  source?.close()
  const stream = new EventSource(`${base}/v1/events`)
  source = stream
  stream.addEventListener('open', () => setState('open'))
  stream.addEventListener('snapshot', ({ data }) => listener.snapshot(JSON.parse(data)))
  stream.addEventListener('message', ({ data }) => listener.event(JSON.parse(data)))
  stream.addEventListener('error', () => {
    setState('lost')
    // The browser reconnects by itself, unless the response was not a stream.
    if (stream.readyState === EventSource.CLOSED) void findReason(listener)
  })
}

async function findReason(listener: Listener): Promise<void> {
  const status = await ask('/v1/members', { method: 'HEAD' }).then(
    (response) => response.status,
    () => 0,
  )
  if (status === 401) setState('token')
  else if (status === 403) setState('closed')
  else setTimeout(() => connect(listener), RETRY_DELAY_MS)
}

function setState(state: FeedState): void {
  if (state === 'lost' && feedState.value !== 'lost') lostAt.value = Date.now()
  feedState.value = state
}

async function watchPaths(listener: Listener): Promise<void> {
  for (;;) {
    let members = 0
    if (feedState.value === 'open' && !document.hidden) {
      const answer = await ask('/v1/coordinates').catch(() => undefined)
      // A server that stops can cut the body off.
      const body: { paths: PathRecord[] } | undefined = answer?.ok
        ? await answer.json().catch(() => undefined)
        : undefined
      if (body !== undefined) {
        members = body.paths.length
        listener.paths(body.paths)
      } else if (answer === undefined && feedState.value === 'open') {
        // A host that went down sends nothing, so its stream would stay open for minutes.
        setState('lost')
        connect(listener)
      }
    }
    await sleep(members === 0 ? 1_000 : PATHS_INTERVAL_MS.all + members * PATHS_INTERVAL_MS.member)
  }
}

/** The member with its history; undefined if there is none of this name. */
export async function detailsOf(name: string): Promise<Details | undefined> {
  const answer = await ask(`/v1/members/${encodeURIComponent(name)}`)
  return answer.ok ? answer.json() : undefined
}

export async function messaging(): Promise<MessagingRecord | undefined> {
  const answer = await ask('/v1/messaging')
  return answer.ok ? answer.json() : undefined
}

export async function loadPresences(): Promise<readonly PresenceRecord[] | undefined> {
  const answer = await ask('/v1/presences')
  return answer.ok ? (await answer.json()).presences : undefined
}

/** Exchanges the token for a cookie that scripts cannot read. Returns whether it was valid. */
export async function logIn(token: string, listener: Listener): Promise<boolean> {
  // A header carries no other characters.
  if (!/^[!-~]+$/.test(token)) return false
  const { ok } = await ask('/session', { method: 'POST', headers: { authorization: `Bearer ${token}` } })
  if (ok) {
    setState('connecting')
    connect(listener)
  }
  return ok
}

function ask(path: string, request: RequestInit = {}): Promise<Response> {
  return fetch(`${base}${path}`, { ...request, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })
}

function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}

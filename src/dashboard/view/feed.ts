/** The stream of events from the member that serves the page, and the session that it needs. */
import { batch, computed, signal } from '@preact/signals'
import { EventStreamParser, type StreamMessage } from '../page/event-stream-parser.ts'
import { Failure, failureOf, invalidResponse } from '../page/failure.ts'
import { Reading } from '../page/reading.ts'
import { HEARTBEAT_INTERVAL_MS, SESSION_HEADER } from '../protocol.ts'
import type { EventRecord, SnapshotRecord } from '../records.ts'
import { clock } from './clock.ts'
import { REQUEST_TIMEOUT_MS, RETRY_DELAY_MS, request, SilenceTimer, send, sleep } from './request.ts'

export interface Listener {
  snapshot(snapshot: SnapshotRecord): void
  event(event: EventRecord): void
}

/** Its state is that of the members and the events. Its value is the last snapshot. */
export const feed = new Reading<SnapshotRecord>(clock)

/** `token`: the page needs one. `closed`: it may not be seen from here at all. */
export const barrier = computed(() => (['token', 'closed'] as const).find((one) => feed.failure?.is(one)))
export const isFeedDown = computed(
  () => barrier.value === undefined && ['old', 'failed'].includes(feed.state.value),
)
export const canSignOut = signal(false)

/** The id of the last message, after which the next stream resumes. */
let lastId = ''

/** Connects, and stays connected until the page meets a barrier. */
export async function follow(listener: Listener): Promise<void> {
  for (;;) {
    const timer = new SilenceTimer()
    try {
      await readStream(listener, timer)
      feed.fail(new Failure('The server has closed the connection'))
    } catch (error) {
      feed.fail(failureOf(timer.signal.reason ?? error))
    }
    timer.stop()
    if (barrier.value !== undefined) return
    await sleep(RETRY_DELAY_MS)
  }
}

async function readStream(listener: Listener, timer: SilenceTimer): Promise<void> {
  const { headers, body } = await send('/v1/events', {
    headers: { accept: 'text/event-stream', 'last-event-id': lastId },
    signal: timer.signal,
  })
  if (body === null || !headers.get('content-type')?.startsWith('text/event-stream')) throw invalidResponse()
  canSignOut.value = headers.has(SESSION_HEADER)
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  const parser = new EventStreamParser()
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    // A host that went down sends nothing, so its stream would stay open for minutes.
    timer.restart(HEARTBEAT_INTERVAL_MS + REQUEST_TIMEOUT_MS)
    const messages = parser.parse(chunk.value)
    batch(() => {
      for (const message of messages) onMessage(message, listener)
    })
  }
}

function onMessage(message: StreamMessage, listener: Listener): void {
  let snapshot = feed.value
  if (message.type === 'event') listener.event(JSON.parse(message.data))
  if (message.type === 'snapshot') {
    const received: SnapshotRecord = JSON.parse(message.data)
    listener.snapshot(received)
    snapshot = received
  }
  if (message.type !== 'heartbeat') lastId = message.id
  if (snapshot !== undefined) feed.receive(snapshot, Date.now(), HEARTBEAT_INTERVAL_MS)
}

/** Exchanges the token for a cookie that scripts cannot read. Rejects with the reason of a failure. */
export async function signIn(token: string, listener: Listener): Promise<void> {
  const wrong = 'Wrong token'
  // A header carries no other characters.
  if (!/^[!-~]+$/.test(token)) throw new Failure(wrong)
  const headers = { authorization: `Bearer ${token}` }
  await request('/session', { method: 'POST', headers }).catch(explainRefusal(wrong))
  await request('/v1/presences').catch(explainRefusal('The token is right, but its cookie was not kept'))
  feed.retry()
  void follow(listener)
}

function explainRefusal(reason: string): (error: unknown) => never {
  return (error) => {
    throw failureOf(error).is('token') ? new Failure(reason) : error
  }
}

/** Removes the cookie, and all data with a reload. */
export async function signOut(): Promise<void> {
  await request('/session', { method: 'DELETE' }).catch((error) => {
    if (!failureOf(error).is('token')) throw error
  })
  location.reload()
}

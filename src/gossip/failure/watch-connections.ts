/**
 * The connections through which other members watch this process. They stay idle after a ping and
 * its ack. The main thread holds them, so the kernel closes them when the process exits, and not
 * when one of this package's threads crashes. A close makes the watchers check this member
 * immediately.
 *
 *     gossip's candidates --> dial --> ping --> ack --> stays open for `MIN_OPEN_MS`: a watcher
 *                                                '----> closed twice: retried much later
 *
 * Three are held. A better watcher replaces another only once its own connection has stayed open.
 * The replaced one is notified with a single byte, or it would mistake the close for an exit.
 */
import type { Actor } from '../../mail/actor.ts'
import type { Watcher, WatcherList } from '../../mail/mail.ts'
import type { Streams } from '../../mail/transport.ts'
import { CLOSE_REASON } from '../streams/watched-streams.ts'
import { WATCHERS_PER_MEMBER } from './watch-ring.ts'

/** How long a connection must stay open to count. Serf agents respond to the ping and close it. */
const MIN_OPEN_MS = 1_000
/** The delay before an unreachable member is redialled. It doubles with each failure. */
const FIRST_RETRY_MS = 300
/** The maximum retry delay for the three preferred watchers, and so for recovery from a TCP outage. */
const MAX_RETRY_MS = 5_000
const MAX_SPARE_RETRY_MS = 60_000
/** The delay before redialling a member that has twice responded and then closed the connection. */
const UNSUPPORTED_RETRY_MS = 600_000
/** Covers the connection and the response. */
const CONNECT_TIMEOUT_MS = 10_000

export type ToWatchConnections =
  | WatcherList
  | { type: 'connected'; stream: number }
  | { type: 'data'; stream: number }
  /** `error` is empty for a clean end. */
  | { type: 'closed'; stream: number; error: string }
  /** The process leaves the cluster without ending. */
  | { type: 'end' }
  /** The member has stopped, and will be started again in a moment. */
  | { type: 'restart' }

interface Connection {
  readonly stream: number
  readonly watcher: Watcher
  state: 'dialled' | 'pinged' | 'answered' | 'settled'
  /** The deadline of the current state: an `answered` connection then settles, and an unanswered one fails. */
  dueAt: number
}

interface Pause {
  until: number
  /** Consecutive failures; 0 if the member does not support watch connections. */
  failures: number
  /** Whether the member has responded and closed a connection since it last held one. */
  hasClosed: boolean
}

/** Dials from the address of this member, which the watcher compares with that in its table. */
export interface WatchStreams extends Pick<Streams, 'write' | 'destroy'> {
  dial(stream: number, ip: string, port: number, from: string): void
}

export class WatchConnections implements Actor<ToWatchConnections> {
  readonly #streams: WatchStreams
  /** By name of the watcher. */
  readonly #held = new Map<string, Connection>()
  /** Members that are not dialled for a while, by name and address. */
  readonly #pauses = new Map<string, Pause>()
  #ip = ''
  #wanted: readonly Watcher[] = []
  #dialled = 0
  wakeAt = Number.POSITIVE_INFINITY

  constructor(streams: WatchStreams) {
    this.#streams = streams
  }

  receive(mail: ToWatchConnections, now: number): void {
    switch (mail.type) {
      case 'watchers':
        this.#ip = mail.ip
        this.#wanted = mail.wanted
        this.#forgetPauses()
        break
      case 'connected':
        this.#onConnected(mail.stream)
        break
      case 'data':
        this.#onAnswer(mail.stream, now)
        break
      case 'closed':
        this.#onClosed(mail.stream, mail.error, now)
        break
      case 'restart':
        this.#wanted = []
        for (const connection of this.#held.values()) this.#release(connection, CLOSE_REASON.restart)
        break
      case 'end':
        this.#wanted = []
        break
    }
    this.wake(now)
  }

  wake(now: number): void {
    for (const connection of this.#held.values()) {
      if (now < connection.dueAt) continue
      if (connection.state === 'answered') {
        connection.state = 'settled'
        connection.dueAt = Number.POSITIVE_INFINITY
        this.#pauses.delete(keyOf(connection.watcher))
      } else {
        this.#sendCloseReason(connection, CLOSE_REASON.released)
        this.#fail(connection, now)
      }
    }
    this.#balance(now)
    this.wakeAt = this.#nextAt(now)
  }

  /**
   * Dials the best members that are not paused. The others are dropped when all of these
   * stay connected.
   */
  #balance(now: number): void {
    const best = this.#wanted
      .filter((watcher) => (this.#pauses.get(keyOf(watcher))?.until ?? 0) <= now)
      .slice(0, WATCHERS_PER_MEMBER)
    for (const watcher of best) {
      const connection = this.#held.get(watcher.name)
      if (connection !== undefined && keyOf(connection.watcher) !== keyOf(watcher)) this.#drop(connection)
      if (!this.#held.has(watcher.name)) this.#dial(watcher, now)
    }
    if (best.some(({ name }) => this.#held.get(name)?.state !== 'settled')) return
    for (const connection of this.#held.values())
      if (!best.some(({ name }) => name === connection.watcher.name)) this.#release(connection)
  }

  #dial(watcher: Watcher, now: number): void {
    this.#dialled -= 1
    this.#held.set(watcher.name, {
      stream: this.#dialled,
      watcher,
      state: 'dialled',
      dueAt: now + CONNECT_TIMEOUT_MS,
    })
    this.#streams.dial(this.#dialled, watcher.ip, watcher.port, this.#ip)
  }

  #onConnected(stream: number): void {
    const connection = this.#find(stream)
    if (connection === undefined) return
    connection.state = 'pinged'
    this.#streams.write(stream, connection.watcher.opener.slice())
  }

  #onAnswer(stream: number, now: number): void {
    const connection = this.#find(stream)
    if (connection?.state !== 'pinged') return
    connection.state = 'answered'
    connection.dueAt = now + MIN_OPEN_MS
  }

  #onClosed(stream: number, error: string, now: number): void {
    const connection = this.#find(stream)
    if (connection === undefined) return
    // A connection that broke says nothing about the member at its other end.
    if (connection.state !== 'answered' || error !== '') return this.#fail(connection, now)
    const key = keyOf(connection.watcher)
    // A shared member also closes the connection when it moves to another process, so one clean
    // close does not show a lack of support.
    if (!this.#pauses.get(key)?.hasClosed) return this.#fail(connection, now, true)
    this.#drop(connection)
    this.#pauses.set(key, { until: now + UNSUPPORTED_RETRY_MS, failures: 0, hasClosed: true })
  }

  #fail(connection: Connection, now: number, isCleanClose = false): void {
    this.#drop(connection)
    const key = keyOf(connection.watcher)
    const { failures = 0, hasClosed = false } = this.#pauses.get(key) ?? {}
    const maxDelay = this.#isSpare(key) ? MAX_SPARE_RETRY_MS : MAX_RETRY_MS
    const wait = Math.min(maxDelay, FIRST_RETRY_MS * 2 ** failures)
    this.#pauses.set(key, { until: now + wait, failures: failures + 1, hasClosed: hasClosed || isCleanClose })
  }

  /** Whether three members that support watch connections, reachable or not, rank before this one. */
  #isSpare(key: string): boolean {
    const willing = this.#wanted.map(keyOf).filter((other) => this.#pauses.get(other)?.failures !== 0)
    return willing.indexOf(key) >= WATCHERS_PER_MEMBER
  }

  #release(connection: Connection, closeReason: number = CLOSE_REASON.released): void {
    this.#sendCloseReason(connection, closeReason)
    this.#drop(connection)
  }

  /** A busy watcher may read the ping only after this member has given up on its response. */
  #sendCloseReason({ stream, state }: Connection, closeReason: number): void {
    if (state !== 'dialled') this.#streams.write(stream, Uint8Array.of(closeReason))
  }

  #drop({ stream, watcher }: Connection): void {
    this.#held.delete(watcher.name)
    this.#streams.destroy(stream)
  }

  #find(stream: number): Connection | undefined {
    for (const connection of this.#held.values()) if (connection.stream === stream) return connection
    return undefined
  }

  /** Keeps the pauses of members that may still be dialled. */
  #forgetPauses(): void {
    const keys = new Set(this.#wanted.map(keyOf))
    for (const key of this.#pauses.keys()) if (!keys.has(key)) this.#pauses.delete(key)
  }

  /** When a connection is due, or a pause ends. */
  #nextAt(now: number): number {
    let next = Number.POSITIVE_INFINITY
    for (const { dueAt } of this.#held.values()) next = Math.min(next, dueAt)
    for (const { until } of this.#pauses.values()) if (until > now) next = Math.min(next, until)
    return next
  }
}

function keyOf({ name, ip, port }: Watcher): string {
  return `${ip} ${port} ${name}`
}

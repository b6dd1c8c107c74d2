/**
 * A client's view of the cluster, and its events across successive connections.
 *
 *     connected     subscribe, then read the member list; events are queued until it is known
 *     lost          `disconnected`
 *     connected     `reconnected`, and the changes of the list as events
 */

import type { RpcMember, StreamRecord, U64 } from '../agent/rpc/records.ts'
import { isMemberEventType } from '../mail/event-records.ts'
import { withMethods } from '../mail/payload.ts'
import type { MonitoredSession } from './agent-connection.ts'
import type { AgentSession } from './agent-session.ts'
import type { ClientEvent, QueryEvent } from './event-types.ts'
import { MemberList } from './members.ts'

/**
 * For this long after a reconnect, members that the agent does not list stay unchanged. A restarted
 * agent knows no members until it has joined, which must not look as if the cluster were gone.
 */
const SETTLING_MS = 9_000
/**
 * Events queued until a connection's first member list. Beyond this, the newest are dropped and
 * reported as `onLagged`.
 */
const MAX_EARLY_EVENTS = 4_096
/** An agent drops events for a slow client only when this many are queued. */
const AGENT_QUEUE_EVENTS = 512

export interface FeedContext {
  emit(event: ClientEvent): void
  /** Creates the function with which the application responds to a query. */
  answerTo(agent: AgentSession, id: U64, name: string): QueryEvent['respond']
  /** Milliseconds of the wall clock, and of one that never goes back. */
  date(): number
  now(): number
  /** Runs a function in a later turn of the event loop. */
  defer(run: () => void): void
}

/** A connection whose events and member list are known. */
export class FollowedAgent implements MonitoredSession {
  readonly agent: AgentSession
  readonly #feed: Feed
  members: readonly RpcMember[] = []
  name = ''
  readonly early: StreamRecord[] = []
  #lost = 0
  #isLive = false
  /** Events received since the last check that found that the agent may have dropped some. */
  #received = 0
  #mayHaveDropped = false

  constructor(agent: AgentSession, feed: Feed) {
    this.agent = agent
    this.#feed = feed
  }

  async follow(): Promise<void> {
    await this.agent.subscribe((record) => {
      this.#received += 1
      if (this.#isLive) this.#feed.take(this.agent, record)
      else if (this.early.length < MAX_EARLY_EVENTS) this.early.push(record)
      else this.#lost += 1
    })
    this.members = await this.agent.members()
    const { agent } = await this.agent.stats()
    this.name = agent.name ?? ''
  }

  /** Emits the queued events, and all later ones immediately. */
  begin(): void {
    this.#isLive = true
    for (const record of this.early.splice(0)) this.#feed.take(this.agent, record)
    if (this.#lost > 0) this.#feed.onLagged(this.#lost)
  }

  /**
   * Serf's agent drops events for a slow client silently. The member counts reveal most losses, but
   * not a change of tags, so the list is also read whenever the agent's queue may have been full.
   * The next check reads it again, since older events from the queue can arrive after the list.
   */
  async check(): Promise<void> {
    const { serf } = await this.agent.stats()
    const mayBeStale = this.#mayHaveDropped
    this.#mayHaveDropped = this.#received >= AGENT_QUEUE_EVENTS
    if (this.#mayHaveDropped) this.#received = 0
    if (mayBeStale || this.#mayHaveDropped || !this.#feed.isInLine(serf)) await this.#feed.refresh(this.agent)
  }

  close(): void {
    this.agent.close()
  }
}

export class Feed {
  readonly members = new MemberList()
  readonly #context: FeedContext
  /** Name of the agent's member. */
  ownName = ''
  #lastSeenAt = 0
  /** When the present connection was opened; undefined before the first one. */
  #openedAt: number | undefined

  constructor(context: FeedContext) {
    this.#context = context
  }

  async follow(agent: AgentSession): Promise<FollowedAgent> {
    const followed = new FollowedAgent(agent, this)
    await followed.follow()
    return followed
  }

  /**
   * Listeners that are added right after the first connection get all events, but none for the
   * existing members.
   */
  onOpened(followed: FollowedAgent): void {
    const { emit, date, now, defer } = this.#context
    const isFirst = this.#openedAt === undefined
    this.#openedAt = now()
    this.ownName = followed.name
    const changes = this.members.replace(followed.members, 'stay')
    if (isFirst) return defer(() => followed.begin())
    const missedUntil = date()
    emit({ type: 'reconnected', missedFrom: this.#lastSeenAt, missedUntil })
    for (const event of changes) emit(event)
    followed.begin()
  }

  onLost(agent: AgentSession, error: Error): void {
    this.#lastSeenAt = agent.lastSeenAt
    this.#context.emit({ type: 'disconnected', error })
  }

  /** Rereads the member list. Changes that the agent has not reported yet become events. */
  async refresh(agent: AgentSession): Promise<void> {
    const records = await agent.members()
    const isSettling = this.#context.now() - (this.#openedAt ?? 0) < SETTLING_MS
    for (const event of this.members.replace(records, isSettling ? 'stay' : 'go')) this.#context.emit(event)
  }

  /** Whether the agent knows as many members as this client. */
  isInLine(stats: Readonly<Record<string, number | string>>): boolean {
    const count = (status: string) => this.members.all().filter((member) => member.status === status).length
    return (
      stats.members === this.members.size && stats.failed === count('failed') && stats.left === count('left')
    )
  }

  /**
   * An agent of Folkmoot tells how many events it has dropped, since this client was too slow. Some
   * may have been about members.
   */
  #onLostByAgent(agent: AgentSession, count: number): void {
    // Without the connection, the next one brings the list.
    this.refresh(agent).then(
      () => this.onLagged(count),
      () => undefined,
    )
  }

  onLagged(count: number): void {
    this.#context.emit({ type: 'lagged', count, members: this.members.all() })
  }

  take(agent: AgentSession, record: StreamRecord): void {
    const { emit, answerTo } = this.#context
    if ('members' in record) {
      if (isMemberEventType(record.event))
        for (const event of this.members.apply(record.event, record.members)) emit(event)
      else if (record.event === 'lagged') this.#onLostByAgent(agent, Number(record.count))
      return
    }
    const { name, lTime } = record
    // A copy, since the decoded payload is a view of the whole record.
    const payload = new Uint8Array(record.payload ?? [])
    const lamportTime = Number(lTime)
    if ('id' in record) {
      const respond = answerTo(agent, record.id, name)
      emit(withMethods({ type: 'query', name, payload, lamportTime, respond }))
    } else emit(withMethods({ type: 'user-event', name, payload, lamportTime, coalesce: record.coalesce }))
  }
}

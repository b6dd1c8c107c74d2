/**
 * A cluster as controlled by RPC clients: its events, its log and a way to stop it. Both an agent
 * and an application's member that serves the agent protocol are one.
 */

import type { Cluster } from '../cluster/cluster.ts'
import type { Lagged, MemberEvent, QueryEvent, UserEvent } from '../cluster/event-types.ts'
import { deferred } from '../util/deferred.ts'
import { printable } from '../util/printable.ts'
import { formatIp } from '../wire/address.ts'
import { LOCAL_PATTERN_LIMITS, Patterns } from '../wire/filters/tag-filters.ts'
import { CLOCK_QUERY } from './commands/doctor.ts'
import { respond, rpcMember } from './commands/serf-answers.ts'
import type { AgentEvent, HandlerSpec, MemberKind } from './event-filters.ts'
import type { AgentLog, Level } from './log.ts'
import { MemberMoves } from './member-moves.ts'
import { AgentMetrics } from './metrics/agent-metrics.ts'
import type { RpcMember } from './rpc/records.ts'

/** The functions of the process that clients need. */
export interface ServedEnvironment {
  now(): number
  /** Milliseconds of the wall clock. */
  date(): number
  schedule(ms: number, call: () => void): () => void
  /** Compares secrets in a time that does not depend on them. */
  isSame(one: string, other: string): boolean
  /** Facts about the process: system, processors, versions. */
  runtime(): Readonly<Record<string, string>>
}

export interface ServedConfig {
  /** The token that clients must show; empty for none. */
  readonly rpcAuth: string
  readonly handlers: readonly HandlerSpec[]
}

export abstract class ServedCluster {
  readonly cluster: Cluster
  readonly config: ServedConfig
  readonly environment: ServedEnvironment
  readonly agentLog: AgentLog
  readonly agentMetrics = new AgentMetrics()
  /** For the regular expressions of clients. */
  readonly patterns = new Patterns(LOCAL_PATTERN_LIMITS)
  readonly #subscribers = new Set<(event: AgentEvent) => void>()
  readonly #moves: MemberMoves
  readonly #ownLeave = deferred()
  /** Resolves after the event that this member has left. */
  protected readonly ownLeave = this.#ownLeave.promise

  constructor(cluster: Cluster, config: ServedConfig, agentLog: AgentLog, environment: ServedEnvironment) {
    this.cluster = cluster
    this.config = config
    this.environment = environment
    this.agentLog = agentLog
    this.#moves = new MemberMoves(cluster.members().map(rpcMember))
    for (const kind of MEMBER_KINDS) cluster.on(kind, this.#onMembers)
    cluster.on('user-event', this.#onUserEvent)
    cluster.on('query', this.#onQuery)
    cluster.on('lagged', this.#onLagged)
  }

  /** Carries out the command `leave`. */
  abstract leave(): Promise<void>

  /** The response to the command `leave` is sent. */
  abstract left(): void

  /** Carries out the command `tags`. */
  changeTags(set: Record<string, string>, remove: readonly string[]): Promise<void> {
    const tags = { ...this.cluster.localMember().tags }
    for (const name of remove) delete tags[name]
    return this.setTags({ ...tags, ...set })
  }

  protected setTags(tags: Record<string, string>): Promise<void> {
    return this.cluster.setTags(tags)
  }

  log(level: Level, text: string): void {
    this.agentLog.log(level, text)
  }

  /** Calls the listener for all events until the returned function is called. */
  subscribe(listener: (event: AgentEvent) => void): () => void {
    this.#subscribers.add(listener)
    return () => {
      this.#subscribers.delete(listener)
    }
  }

  /** Unsubscribes from the cluster. */
  release(): void {
    const { cluster } = this
    for (const kind of MEMBER_KINDS) cluster.off(kind, this.#onMembers)
    cluster.off('user-event', this.#onUserEvent)
    cluster.off('query', this.#onQuery)
    cluster.off('lagged', this.#onLagged)
  }

  /** Passes member events on to clients. */
  protected emitMembers(kind: MemberKind, members: RpcMember[]): void {
    for (const event of this.#moves.expand(kind, members)) this.#emit(event, event.kind)
    const own = this.cluster.localMember().name
    if (kind === 'member-leave' && members.some(({ name }) => name === own)) this.#ownLeave.resolve()
  }

  /** Member events are logged immediately, even if clients receive them later. */
  readonly #onMembers = ({ type, members }: MemberEvent): void => {
    const told = members.map(rpcMember)
    for (const member of told) this.log('INFO', `serf: ${LOG_TEXTS[type]}: ${shownMember(type, member)}`)
    this.emitMembers(type, told)
  }

  readonly #onUserEvent = ({ name, payload, lamportTime, coalesce }: UserEvent): void => {
    const told = { kind: 'user', name, lTime: lamportTime, payload: orNil(payload), coalesce } as const
    this.#emit(told, `user-event: ${printable(name)}`)
  }

  readonly #onLagged = ({ count }: Lagged): void =>
    this.log('WARN', `agent: ${count} events lost: the agent is too slow`)

  /** Returns a promise, since a drain waits for all other listeners until they have responded. */
  readonly #onQuery = async (query: QueryEvent): Promise<void> => {
    const { name, payload, lamportTime, deadline } = query
    // This query is between agents only.
    if (name === CLOCK_QUERY)
      return void query.respond(String(this.environment.date())).catch(() => undefined)
    const deadlineAt = this.environment.now() + Math.max(0, deadline - this.environment.date())
    const answered = (answer: Uint8Array) => respond(() => query.respond(answer))
    const told = {
      kind: 'query',
      name,
      lTime: lamportTime,
      payload: orNil(payload),
      deadlineAt,
      respond: answered,
    } as const
    this.#emit(told, `query: ${printable(name)}`)
  }

  #emit(event: AgentEvent, shown: string): void {
    this.log('INFO', `agent: Received event: ${shown}`)
    for (const subscriber of this.#subscribers) subscriber(event)
  }
}

/** Agents of Serf 0.9 send nil for a missing payload and for an empty one. */
function orNil(payload: Uint8Array): Uint8Array | null {
  return payload.length === 0 ? null : payload
}

const MEMBER_KINDS = ['member-join', 'member-leave', 'member-failed', 'member-update', 'member-reap'] as const
const LOG_TEXTS = {
  'member-join': 'EventMemberJoin',
  'member-leave': 'EventMemberLeave',
  'member-failed': 'EventMemberFailed',
  'member-update': 'EventMemberUpdate',
  'member-reap': 'EventMemberReap',
} as const

function shownMember(type: MemberKind, member: RpcMember): string {
  const isBrief = type === 'member-update' || type === 'member-reap'
  const name = printable(member.name)
  return isBrief ? name : `${name} ${formatIp(member.addr)}`
}

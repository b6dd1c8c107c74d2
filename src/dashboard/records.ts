/**
 * The JSON records of the HTTP interface, version 1. The page reads them too. They are public:
 * records can get more fields, but no field is renamed or removed.
 */

export type Status = 'alive' | 'leaving' | 'left' | 'failed'

export interface Versions {
  readonly min: number
  readonly max: number
  readonly current: number
}

/** A member as the serving member sees it. */
export interface MemberRecord {
  readonly name: string
  readonly address: string
  readonly port: number
  readonly status: Status
  readonly tags: Readonly<Record<string, string>>
  readonly incarnation: number
  readonly versions: { readonly serf: Versions; readonly memberlist: Versions }
  /**
   * The time of the last change in milliseconds since 1970; null if it was before the
   * interface started.
   */
  readonly changedAt: number | null
  /** Whether `changedAt` is only the time at which the serving member first heard of this one. */
  readonly isFirstSighting: boolean
}

/** Such a member is not probed, so it has no round trip and no path. */
export function isGone({ status }: { readonly status: string }): boolean {
  return status === 'failed' || status === 'left'
}

/** The network path to a member. A member that has failed or left has only its name. */
export interface PathRecord {
  readonly name: string
  /** The estimated round trip in milliseconds, from both coordinates. */
  readonly rtt: number | null
  /** The position in seconds. All members have the same number of dimensions. */
  readonly coordinate: { readonly vector: readonly number[]; readonly height: number } | null
  /** How the member answers probes, in words; null for the serving member. */
  readonly path: string | null
}

/** The paths that are fully open, or not known yet. All others are closed in part. */
export const OPEN_PATHS: readonly (string | null)[] = ['UDP works', 'not probed yet', null]

/** A link between the serving process and a member. */
export interface LinkRecord {
  readonly member: string
  /** The serving process sends messages and requests on an `outbound` link, and receives them on an `inbound` one. */
  readonly direction: 'outbound' | 'inbound'
  readonly state: 'connecting' | 'open' | 'closing' | 'retrying'
  readonly path: 'relayed' | 'direct'
  readonly encrypted: boolean
  /** The number of topics that the receiving end subscribes to. */
  readonly topics: number
  readonly queuedBytes: number
  /** Requests that have no response yet. */
  readonly pending: number
  readonly sentBytes: number
  readonly receivedBytes: number
  /** Why the last attempt to connect failed; null unless the state is `retrying`. */
  readonly error: string | null
}

/** The load of the serving process. Counts and sums run from its start. */
export interface MessagingRecord {
  readonly now: number
  /** The requests that it has accepted. */
  readonly requests: number
  /** Those that it has refused, by reason. */
  readonly refused: Readonly<Record<string, number>>
  readonly droppedResponses: number
  /** From the arrival of a request or message to the start of its handler. */
  readonly handlerWait: { readonly count: number; readonly sumMs: number }
  /** `utilization` is that of the fullest part of the budget, from 0 to 1. */
  readonly memory: { readonly usedBytes: number; readonly limitBytes: number; readonly utilization: number }
  /** At most 100 topics, those with findings first. Absent if there are none. */
  readonly jobs?: readonly JobRecord[]
}

/** A topic of `requestAny()` that the serving process calls or handles. */
export interface JobRecord {
  readonly topic: string
  /** Null unless the process has sent jobs that are under way, or one has just failed. */
  readonly queue: {
    readonly waitingJobs: number
    readonly oldestWaitMs: number
    readonly usableWorkers: number
    readonly avoidedWorkers: number
  } | null
  /** Null unless the process handles the topic. `limit` is null without `concurrency`. */
  readonly places: { readonly taken: number; readonly limit: number | null } | null
  /** Why jobs wait or fail, as `folkmoot doctor` reports it. */
  readonly findings: readonly {
    readonly level: 'warning' | 'problem'
    readonly cause: string
    readonly text: string
  }[]
}

/** A presence that the serving process has opened. Its keys and values are never served. */
export interface PresenceRecord {
  readonly name: string
  readonly entries: number
  /** The live members whose entries are missing or may be outdated. */
  readonly unreachable: readonly string[]
}

/** A kind of `objects()` in the serving process. Its keys are never served. */
export interface KindRecord {
  readonly name: string
  /** False if the process only calls the kind. Then all counts but `holders` are 0. */
  readonly isHolder: boolean
  /** The processes that hold the kind. */
  readonly holders: number
  readonly open: number
  /** Results of `keep` that wait for the next `open`. */
  readonly kept: number
  /** Calls that wait at an object. */
  readonly waiting: number
  readonly hung: number
  readonly unsaved: number
  /** Writes to the storage that have failed since the last one that succeeded. */
  readonly failedWrites: number
  /** Alarms that are late, or keep failing. */
  readonly overdueAlarms: number
  /** What is wrong with the kind in this process, what that means for calls, and what to do; null if nothing is. */
  readonly trouble: string | null
}

/** One change of a member, with the member that suspected it. */
export interface HistoryRecord {
  readonly at: number
  readonly change: string
  readonly incarnation: number
  readonly accuser: string | null
  /** The number of members that had confirmed the suspicion. */
  readonly confirmations: number
  /** How a death was known; null for other changes. */
  readonly evidence: string | null
}

export type MemberChangeType =
  | 'member-join'
  | 'member-leave'
  | 'member-failed'
  | 'member-update'
  | 'member-reap'

/** A change of members. They are shown as they were right after it. */
export interface MemberChangeRecord {
  readonly type: MemberChangeType
  readonly at: number
  readonly members: readonly MemberRecord[]
  /** Only for `member-failed`: the first member that suspected each, in the order of `members`. */
  readonly accusers?: readonly (string | null)[]
  /** Only for a `member-update` in which all `members` became ready, or all began to drain. */
  readonly became?: 'ready' | 'draining'
}

/** A user event or a query. */
export interface MessageRecord {
  readonly type: 'user-event' | 'query'
  readonly at: number
  readonly name: string
  /** The payload as text. If it is not UTF-8, it is in `base64` instead. */
  readonly payload?: string
  readonly base64?: string
  readonly lamportTime: number
  /** The member that has sent a query. User events have no sender. */
  readonly source?: string
}

/** A suspicion of a member, or its refutation. */
export interface SuspicionRecord {
  readonly type: 'suspect' | 'confirmed' | 'refuted'
  readonly at: number
  readonly member: string
  readonly accuser: string | null
}

/** Other information for the operator, in words. */
export interface NoticeRecord {
  readonly type:
    | 'name-conflict'
    | 'member-restart'
    | 'member-refused'
    | 'join-refused'
    | 'connection'
    | 'disk-error'
    | 'host-stall'
    | 'host-recovered'
    | 'restarted'
    | 'events-lost'
    | 'messages-lost'
    | 'conflict-lost'
    | 'conflict-unresolved'
  readonly at: number
  readonly member: string | null
  readonly detail: string
}

export type EventRecord = MemberChangeRecord | MessageRecord | SuspicionRecord | NoticeRecord

/** All members at one time. */
export interface MembersRecord {
  /** The name of the serving member. */
  readonly self: string
  /** Its wall clock in milliseconds since 1970. */
  readonly now: number
  readonly members: readonly MemberRecord[]
}

/** The first event of each stream. */
export interface SnapshotRecord extends MembersRecord {
  /** When the serving process began to record events. */
  readonly since: number
  /** The last events, oldest first. */
  readonly events: readonly EventRecord[]
}

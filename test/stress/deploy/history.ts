/** What the processes of a deployment did and observed through the public API, as plain data. */

/** Published to all members. */
export const NEWS = 'news'
/** Published to one process, whose handler is slow. */
export const BACKLOG = 'backlog'
/** The topic of all requests. */
export const ECHO = 'echo'

/** `restart` is `shutdown({ restart: true })`. */
export type StopKind = 'kill' | 'restart' | 'drain'
/** `freeze` stops all threads with SIGSTOP, and `block` only the event loop. */
export type PauseKind = 'freeze' | 'block'
export type MemberChange = 'member-join' | 'member-leave' | 'member-failed'

/** Each process numbers its requests, and the messages of each topic. */
export type Happening =
  | { type: 'start'; member: string; port: number; isShared: boolean }
  | { type: 'created' }
  /** It has joined, and the `ready` promises of its subscriptions have resolved. */
  | { type: 'ready' }
  /** The members that it lists as alive from now on. */
  | { type: 'view'; alive: string[] }
  /** `to` is the only process that the message is for. */
  | { type: 'publish'; topic: string; number: number; to?: string }
  | { type: 'request'; number: number; member: string }
  | { type: 'response'; number: number }
  | { type: 'rejection'; number: number; reason: string; mayHaveRun: boolean }
  /** The request with this number was a call of `requestOwner()`, and has ended. */
  | { type: 'call'; number: number; hasFailed: boolean }
  /** `isRepeatable`: a call of `requestOwner()`, whose later attempts can arrive after newer requests. */
  | { type: 'handle'; topic: string; from: string; number: number; isRepeatable?: boolean | undefined }
  /** It came with other headers than were sent. */
  | { type: 'damaged'; topic: string; from: string; number: number }
  | { type: 'messages-lost'; member: string }
  /** Without `members`, it concerns all. */
  | { type: 'resync'; members?: readonly string[] | undefined }
  | { type: MemberChange; member: string }
  /** It got no CPU time for this long, until now. */
  | { type: 'stall'; ms: number }
  | { type: 'pause'; how: PauseKind }
  | { type: 'resume' }
  | { type: 'stop'; how: StopKind }
  /** `running` counts the handlers that have not finished. */
  | { type: 'drained'; how: string; running: number }
  | { type: 'log'; level: 'warn' | 'error'; text: string }

export type Entry = Happening & {
  /** In ms, on a monotonic clock that all processes share. */
  at: number
  /** Unique for each start, such as `web-1#4`. */
  process: string
}

export type EntryOf<Type extends Entry['type']> = Entry & { type: Type }

/** Sorted by time. */
export type History = readonly Entry[]

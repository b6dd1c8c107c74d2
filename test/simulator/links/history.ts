/** What the processes of a run did and saw through the public API, in the order in which it happened. */
import type { RequestFailure } from 'folkmoot'

/** `corrupt`: a response or an error that is not the handler's. `closed`: the caller was shut down. */
export type Outcome = RequestFailure | 'answered' | 'corrupt' | 'aborted' | 'closed'

/** `sequence` counts the calls of one process. `id` is unique in the run. */
export interface Sent {
  id: string
  sequence: number
  topic: string
  bytes: number
}

export type Fact =
  | { type: 'start'; member: string }
  /** `isClean`: killed on a healthy network, so that its peers see their connections close. */
  | { type: 'end'; isClean: boolean }
  /** The main thread is blocked, or the process is paused. */
  | { type: 'stall' | 'resume' }
  /** `subscribing` is the call, and `subscribed` follows when it is ready. */
  | { type: 'subscribing' | 'subscribed' | 'unsubscribed'; topic: string }
  /** `members`: those that match the filter and have not left. */
  | ({ type: 'publish'; members: readonly string[]; isBroadcast: boolean } & Sent)
  | { type: 'published'; id: string }
  /** `expected`: the outcome without faults. `isReady`: the caller listed the member as ready. */
  | ({ type: 'request'; member: string; isReady: boolean; timeoutMs: number; expected: Outcome } & Sent)
  | { type: 'response'; id: string; outcome: Outcome; mayHaveRun: boolean }
  | { type: 'handle'; id: string; topic: string; source: string; isRequest: boolean; isIntact: boolean }
  | { type: 'handled' | 'signal'; id: string }
  | { type: 'messages-lost'; source: string }
  | { type: 'member-failed'; member: string }
  /** Without `members`, it concerns all. */
  | { type: 'resync'; members: readonly string[] | undefined }
  | { type: 'drain' | 'drained' | 'leave' | 'shutdown' }
  | { type: 'dialled'; links: number }
  /** The start of faults, and the time at which the cluster has recovered. They have no process. */
  | { type: 'faults'; step?: string }
  | { type: 'calm' }
  | { type: 'rotation' }

/** A restarted member is another `process`. `at` is in milliseconds. */
export type Entry = Fact & { process: string; at: number }

export type Recorded<Type extends Fact['type']> = Entry & { type: Type; index: number }

type Indexed = Entry & { index: number }

export class History {
  readonly #lists = new Map<string, Indexed[]>()

  constructor(entries: readonly Entry[]) {
    for (const [index, fields] of entries.entries()) {
      const entry = { ...fields, index }
      const keys = [entry.type, `${entry.type} by ${entry.process}`]
      if ('id' in entry) keys.push(`${entry.type} of ${entry.id}`)
      for (const key of keys) {
        const list = this.#lists.get(key)
        if (list === undefined) this.#lists.set(key, [entry])
        else list.push(entry)
      }
    }
  }

  all<Type extends Fact['type']>(type: Type): Recorded<Type>[] {
    return this.#list(type, type)
  }

  by<Type extends Fact['type']>(type: Type, process: string): Recorded<Type>[] {
    return this.#list(type, `${type} by ${process}`)
  }

  of<Type extends Fact['type']>(type: Type, id: string): Recorded<Type>[] {
    return this.#list(type, `${type} of ${id}`)
  }

  sent(id: string): Recorded<'publish'> | Recorded<'request'> | undefined {
    return this.of('publish', id).at(0) ?? this.of('request', id).at(0)
  }

  memberOf(process: string): string {
    return this.by('start', process)[0].member
  }

  /** Infinity for a process that runs until the end. */
  endOf(process: string): number {
    return this.by('end', process).at(0)?.at ?? Number.POSITIVE_INFINITY
  }

  isCalm(from: number, to: number): boolean {
    return !overlaps(this.all('faults'), this.all('calm'), from, to)
  }

  /** Whether a process could run its code during the whole time. */
  isRunning(process: string, from: number, to: number): boolean {
    return (
      this.endOf(process) > to && !overlaps(this.by('stall', process), this.by('resume', process), from, to)
    )
  }

  #list<Type extends Fact['type']>(type: Type, key: string): Recorded<Type>[] {
    return (this.#lists.get(key) ?? []).filter((entry): entry is Recorded<Type> => entry.type === type)
  }
}

function overlaps(starts: readonly Indexed[], ends: readonly Indexed[], from: number, to: number): boolean {
  return starts.some(({ at, index }) => {
    const end = ends.find((entry) => entry.index > index)
    return at <= to && (end === undefined || end.at >= from)
  })
}

/**
 * The guarantee about user events, judged from outside:
 *
 * > Take an event of a member, and another member that had joined the cluster before the event was
 * > sent, or that the sender already listed. Once the network is whole, that member has delivered
 * > the event exactly once and in sender order, or has counted it in `events-lost`. The only
 * > exceptions are a receiver that has left or exited, and events of an exited sender that no
 * > running member has heard of.
 *
 * The rule reads only what applications can observe. Its records are plain JSON, so they can come
 * from the simulator or from real processes. This file must not import the implementation.
 */

/** An observation of one process. `event` is any ID that is unique among all events of a run. */
export type Observation =
  /** The process runs a member with this name. Several processes can have the same name. */
  | { type: 'started'; name: string }
  /** The member has joined the cluster, or has founded it. Only the first record counts. */
  | { type: 'joined' }
  /** The member lists the member of another process. */
  | { type: 'listed'; other: string }
  /** `userEvent()` was called, has resolved, or has rejected. */
  | { type: 'sent' | 'accepted' | 'rejected'; event: string }
  /** `user-event`. Events without a `sent` record, such as those of Serf agents, are ignored. */
  | { type: 'delivered'; event: string; source?: string | undefined }
  /** `events-lost`. */
  | { type: 'lost'; source: string; count: number }
  /**
   * The member has left, or the process has exited. `isFlushed`: it called `shutdown()` on a
   * working network, so its accepted events are due even if no member has heard of them.
   */
  | { type: 'exited'; isFlushed?: boolean }

/** `process` is unique for each start of a process. `at` is on a clock that all processes share. */
export type EventRecord = Observation & { process: string; at: number }

export interface Violation {
  /**
   * - `missing`: neither delivered nor counted in `events-lost` before the sender's next event
   * - `duplicate`: delivered more than once
   * - `reordered`: delivered after a later event of the same process
   * - `overcounted`: `events-lost` counts more events than the receiver has missed
   * - `misattributed`: delivered with the name of another member as its `source`
   * - `unsettled`: `userEvent()` of a running process has neither resolved nor rejected
   * - `old`: delivered, although it was sent long before the process started
   * - `unfounded`: `events-lost` counts events from long before the process started
   */
  kind:
    | 'missing'
    | 'duplicate'
    | 'reordered'
    | 'overcounted'
    | 'misattributed'
    | 'unsettled'
    | 'old'
    | 'unfounded'
  /** The process that has observed it. */
  process: string
  message: string
}

/** An event from this long before the start of a process may still count as new. */
const TOLERANCE_MS = 5_000

interface SentEvent {
  readonly id: string
  readonly sender: Process
  /** The position among the events of its sender. */
  readonly index: number
  readonly at: number
  state: 'sent' | 'accepted' | 'rejected'
}

type Receipt = Extract<EventRecord, { type: 'delivered' | 'lost' }>

class Process {
  readonly id: string
  name = ''
  startedAt = 0
  joinedAt = Number.POSITIVE_INFINITY
  state: 'running' | 'exited' | 'flushed' = 'running'
  readonly sent: SentEvent[] = []
  /** For each listed process, the index of the first event that was sent afterwards. */
  readonly listed = new Map<string, number>()
  readonly receipts: Receipt[] = []

  constructor(id: string) {
    this.id = id
  }

  /** Whether the guarantee covers this process for an event. A sender receives its own events. */
  isAddressee({ sender, index, at }: SentEvent): boolean {
    return sender === this || this.joinedAt < at || index >= (sender.listed.get(this.id) ?? index + 1)
  }
}

export class EventRule {
  readonly #processes = new Map<string, Process>()
  readonly #events = new Map<string, SentEvent>()

  /**
   * Adds a record. The records of one process must be in their order; those of different processes
   * can be in any order. Every `userEvent()` call of a recorded member needs its records.
   */
  add(record: EventRecord): void {
    const observer = this.#processes.get(record.process) ?? new Process(record.process)
    this.#processes.set(observer.id, observer)
    switch (record.type) {
      case 'started':
        observer.name = record.name
        observer.startedAt = record.at
        break
      case 'joined':
        observer.joinedAt = Math.min(observer.joinedAt, record.at)
        break
      case 'listed':
        if (!observer.listed.has(record.other)) observer.listed.set(record.other, observer.sent.length)
        break
      case 'sent':
        this.#addEvent(observer, record.event, record.at)
        break
      case 'accepted':
      case 'rejected':
        this.#settle(record.event, record.type)
        break
      case 'exited':
        if (observer.state === 'running') observer.state = record.isFlushed ? 'flushed' : 'exited'
        break
      default:
        observer.receipts.push(record)
    }
  }

  /**
   * The violations if the run ended now. Repair takes time, so callers make the network whole and
   * then wait until the list is empty.
   */
  violations(): Violation[] {
    const processes = [...this.#processes.values()]
    const heard = this.#newestHeard()
    const isDue = ({ sender, index, state }: SentEvent): boolean =>
      state === 'accepted' && (sender.state !== 'exited' || index <= (heard.get(sender) ?? -1))
    const senders = processes.filter(({ sent }) => sent.length > 0)
    return processes.flatMap((receiver) => {
      const account = new Account(receiver, senders, isDue)
      for (const receipt of receiver.receipts) {
        if (receipt.type === 'lost') account.lose(receipt.source, receipt.count)
        else account.deliver(this.#events.get(receipt.event), receipt.source)
      }
      return account.close()
    })
  }

  /**
   * The opposite errors, for a run without network faults and Serf agents: no process reports an
   * event from before its start. It delivers one only in a replay, and then in sender order.
   */
  excesses(replay: 'replayed' | 'ignored'): Violation[] {
    const events = [...this.#events.values()]
    return [...this.#processes.values()].flatMap(({ id, startedAt, receipts }) => {
      const found = new Map<Violation['kind'], string>()
      const isOld = ({ at }: SentEvent) => at < startedAt - TOLERANCE_MS
      const lacking = new Set(events.filter((event) => !isOld(event)))
      const newest = new Map<Process, number>()
      const lost = new Map<string, number>()
      for (const receipt of receipts) {
        if (receipt.type === 'lost') lost.set(receipt.source, (lost.get(receipt.source) ?? 0) + receipt.count)
        const event = receipt.type === 'delivered' ? this.#events.get(receipt.event) : undefined
        if (event === undefined) continue
        lacking.delete(event)
        if (isOld(event) && replay === 'ignored') found.set('old', `${describe([event])} was delivered`)
        if (event.index < (newest.get(event.sender) ?? 0)) found.set('reordered', `${event.id} came late`)
        else newest.set(event.sender, event.index)
      }
      for (const [name, count] of lost) {
        const most = [...lacking].filter(({ sender }) => sender.name === name).length
        if (count > most) found.set('unfounded', `${count} events of ${name} are lost, ${most} were missed`)
      }
      return [...found].map(([kind, what]) => ({ kind, process: id, message: `${id}: ${what}` }))
    })
  }

  #addEvent(sender: Process, id: string, at: number): void {
    if (this.#events.has(id)) throw new TypeError(`the event ID ${id} is not unique`)
    const event: SentEvent = { id, sender, index: sender.sent.length, at, state: 'sent' }
    sender.sent.push(event)
    this.#events.set(id, event)
  }

  #settle(id: string, state: SentEvent['state']): void {
    const event = this.#events.get(id)
    if (event === undefined) throw new TypeError(`the event ${id} is ${state}, but was not sent`)
    event.state = state
  }

  /**
   * The index of each sender's newest event that a running member has delivered. That member has
   * heard of the earlier events too, since it can see the gap.
   */
  #newestHeard(): Map<Process, number> {
    const newest = new Map<Process, number>()
    for (const { state, receipts } of this.#processes.values()) {
      if (state !== 'running') continue
      for (const receipt of receipts) {
        const event = receipt.type === 'delivered' ? this.#events.get(receipt.event) : undefined
        if (event !== undefined)
          newest.set(event.sender, Math.max(newest.get(event.sender) ?? 0, event.index))
      }
    }
    return newest
  }
}

/** The losses that one receiver has reported for one member name. */
interface Losses {
  total: number
  /** The part of the total that does not explain a gap yet. */
  unused: number
}

/** Replays what one process has received, and compares it with what was sent. */
class Account {
  readonly #receiver: Process
  readonly #senders: readonly Process[]
  readonly #isDue: (event: SentEvent) => boolean
  readonly #delivered = new Set<SentEvent>()
  /** For each sender, the index after the newest covered event that was delivered. */
  readonly #next = new Map<Process, number>()
  readonly #losses = new Map<string, Losses>()
  /** Events that were skipped without a report. */
  readonly #skipped = new Set<SentEvent>()
  readonly #violations: Violation[] = []

  constructor(receiver: Process, senders: readonly Process[], isDue: (event: SentEvent) => boolean) {
    this.#receiver = receiver
    this.#senders = senders
    this.#isDue = isDue
  }

  lose(source: string, count: number): void {
    const losses = this.#lossesOf(source)
    losses.total += count
    losses.unused += count
  }

  deliver(event: SentEvent | undefined, source: string | undefined): void {
    if (event === undefined) return
    const { id, sender, index } = event
    if (source !== undefined && source !== sender.name)
      this.#report('misattributed', `${id} of ${sender.id} has the source ${source}`)
    if (this.#delivered.has(event))
      return this.#report('duplicate', `${id} of ${sender.id} was delivered again`)
    this.#delivered.add(event)
    // Events from before the join are replayed as in Serf, in any order.
    if (!this.#receiver.isAddressee(event)) return
    const next = this.#next.get(sender) ?? 0
    if (index < next) {
      this.#skipped.delete(event)
      return this.#report('reordered', `${id} of ${sender.id} came after ${sender.sent[next - 1].id}`)
    }
    this.#skip(sender, index)
    this.#next.set(sender, index + 1)
    // A report stands in the place of its events, so it cannot explain a later gap. It names only
    // the member, though: the rest can belong to another process with that name.
    const losses = this.#lossesOf(sender.name)
    if (losses.unused > 0 && this.#sendersNamed(sender.name).length === 1) losses.unused = 0
  }

  close(): Violation[] {
    // A receiver that has exited is excused for what it missed, but not for what it delivered.
    if (this.#receiver.state === 'running') this.#checkComplete()
    for (const [name, { total }] of this.#losses) {
      if (total === 0) continue
      const sent = this.#sendersNamed(name).flatMap((sender) => sender.sent)
      const missed = sent.filter((event) => !this.#delivered.has(event)).length
      if (total > missed)
        this.#report('overcounted', `${total} events of ${name} are lost, ${missed} were missed`)
    }
    return this.#violations
  }

  #checkComplete(): void {
    for (const sender of this.#senders) this.#skip(sender, sender.sent.length)
    const skipped = [...this.#skipped]
    for (const sender of new Set(skipped.map((event) => event.sender))) {
      const events = skipped.filter((event) => event.sender === sender)
      this.#report('missing', `${describe(events)} of ${sender.id}: neither delivered nor reported`)
    }
    const unsettled = this.#receiver.sent.filter(({ state }) => state === 'sent')
    if (unsettled.length > 0) this.#report('unsettled', `${describe(unsettled)}: userEvent() is pending`)
  }

  /** Passes over a sender's events before `end`. Each one that is due needs a reported loss. */
  #skip(sender: Process, end: number): void {
    const losses = this.#lossesOf(sender.name)
    for (let index = this.#next.get(sender) ?? 0; index < end; index++) {
      const event = sender.sent[index]
      if (!this.#isDue(event) || !this.#receiver.isAddressee(event)) continue
      if (losses.unused > 0) losses.unused -= 1
      else this.#skipped.add(event)
    }
  }

  #sendersNamed(name: string): Process[] {
    return this.#senders.filter((sender) => sender.name === name)
  }

  #lossesOf(name: string): Losses {
    const losses = this.#losses.get(name) ?? { total: 0, unused: 0 }
    this.#losses.set(name, losses)
    return losses
  }

  #report(kind: Violation['kind'], what: string): void {
    const { id } = this.#receiver
    this.#violations.push({ kind, process: id, message: `${id}: ${what}` })
  }
}

function describe(events: readonly SentEvent[]): string {
  const [first, last] = [events[0], events[events.length - 1]]
  const which = first === last ? first.id : `${events.length} events from ${first.id} to ${last.id}`
  return `${which} (sent at ${Math.round(first.at)})`
}

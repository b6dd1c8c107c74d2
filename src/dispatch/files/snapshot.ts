/**
 * The snapshot: a file with the known members and Lamport times, for the next start. It is
 * compatible with Serf's `Snapshotter`.
 *
 * It records all events, including those that a slow application misses. Its whole content is also
 * in memory, so the file can be rewritten at any time. After a disk error, lines are dropped, and
 * the file is replaced once the disk recovers.
 *
 *     a new line             appended now, or batched until the running append ends
 *     the file is large      replaced; on failure, retried after 30 s
 *     the file is corrupt,   replaced; on failure, everything is appended after a `leave`, which
 *     or lines were dropped  makes readers discard earlier lines; if that fails, retried after 30 s
 */

import type { Clock, TimedComponent } from '../../mail/actor.ts'
import { EVENT, EventReader, STATUS } from '../../mail/event-records.ts'
import type { FileOutcome } from '../../mail/mail.ts'
import { fromLatin, toLatin } from '../../util/bytes.ts'
import type { Counters } from '../../util/counters.ts'
import { LAMPORT_LIMIT } from '../../util/lamport-clock.ts'
import { formatAddress, formatIp } from '../../wire/address.ts'
import type { FileError, FileRequests } from './file-requests.ts'
import { aliveLine, failedLines, goneLine, SnapshotContent } from './snapshot-format.ts'

/** The file is compacted when it exceeds both this size and the size per member, as in Serf. */
const MIN_COMPACT_BYTES = 131_072
const COMPACT_BYTES_PER_MEMBER = 256
/** The delay before a retry after a disk error. */
const RETRY_DELAY_MS = 30_000
/**
 * An append is synced if the last sync is this old. A power failure can lose the lines in between
 * until the kernel has written them; a process crash loses nothing.
 */
const SYNC_INTERVAL_MS = 5_000
/** Beyond this, pending lines are dropped and the file is replaced. */
const MAX_PENDING_BYTES = 1_048_576
/** All users may read the file, as with Serf. */
const FILE_MODE = 0o644
const LINE_FEED = 10
const CLOCK_OF: Partial<Record<number, 'event' | 'query'>> = {
  [EVENT.userEvent]: 'event',
  [EVENT.query]: 'query',
}
/** Terminates a truncated line, so that it parses as neither a time nor a member. */
const TRUNCATED_SUFFIX = ' (cut off)\n'

/** Errors that indicate a wrong path or missing permissions, not a disk fault. */
const CONFIGURATION_ERRORS = ['EACCES', 'EPERM', 'EISDIR', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG']

export interface SnapshotServices {
  clock: Clock
  files: FileRequests
  counters: Counters
  /** The file could not be read or written. */
  onError(error: FileError): void
  /** All lines up to this one were written or dropped. */
  onWritten(line: number): void
}

/** Serf's metrics for disk latency. */
const TIMER_METRICS = { append: 'serf.snapshot.appendLine', replace: 'serf.snapshot.compact' } as const

export class Snapshot implements TimedComponent {
  readonly #path: string
  readonly #services: SnapshotServices
  readonly #leaves: 'forget' | 'keep'
  /** The content that the file should have. */
  #content: SnapshotContent
  /** Lines that are not written yet. */
  #pending = ''
  /** Number of lines so far, written or not. */
  #lines = 0
  /** Bytes of the file. */
  #size = 0
  #isBusy = false
  /** Whether the file and the pending lines together are complete. */
  #isComplete = true
  /** Whether the file may end in the middle of a line. */
  #isTruncated = false
  /** The next append after this time is synced to disk. */
  #syncAt = Number.NEGATIVE_INFINITY
  /** A large file is not compacted before this time. */
  #replaceAt = Number.NEGATIVE_INFINITY
  #isLeaving = false
  /** Undefined unless lines are kept back: see `hold`. */
  #heldUntil: 'release' | 'event' | undefined
  /** Whether events were passed on while their lines were kept back. */
  #hasHeldEvents = false
  #onSynced: (() => void)[] = []
  /** When to retry after a disk error; otherwise `Infinity`. */
  wakeAt = Number.POSITIVE_INFINITY

  constructor(path: string, leaves: 'forget' | 'keep', services: SnapshotServices) {
    this.#path = path
    this.#leaves = leaves
    this.#services = services
    this.#content = new SnapshotContent(leaves)
  }

  /**
   * Reads the file. Call it once, before any event. It fails only for a wrong path or missing
   * permissions: a corrupt or missing file is replaced.
   */
  restore(done: (outcome: { ok: true; content: SnapshotContent } | FileError) => void): void {
    this.#services.files.read(this.#path, (outcome) => {
      if (outcome.ok) this.#recover(outcome.bytes)
      else if (CONFIGURATION_ERRORS.includes(outcome.code)) return done(outcome)
      else if (outcome.code !== 'ENOENT') {
        this.#isComplete = false
        this.#report(outcome)
      }
      done({ ok: true, content: this.#content })
      this.#writeNext()
    })
  }

  /**
   * Writes nothing until `release` or `leave`, since the start can still fail. Events do not wait
   * meanwhile, because the application gets them only afterwards. If it listens already, pass `event`:
   * the first user event or query then ends the hold too.
   */
  hold(until: 'release' | 'event'): void {
    this.#heldUntil = until
  }

  /** Calls `done` when the application may get the events so far. */
  release(done: () => void): void {
    this.#heldUntil = undefined
    if (this.#hasHeldEvents) return this.sync(done)
    this.#writeNext()
    done()
  }

  /**
   * Records packed events. Returns the last line with a new event or query time, or 0. The events
   * must not be delivered until this line is written.
   */
  addEvents(bytes: Uint8Array): number {
    let last = 0
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      if (reader.isMember && !this.#isLeaving) this.#addMember(reader)
      const clock = CLOCK_OF[reader.kind]
      if (clock !== undefined && this.#addTime(clock, reader.lamportTime)) last = this.#lines
    }
    if (last > 0 && this.#heldUntil === 'event') this.#heldUntil = undefined
    if (last > 0 && this.#heldUntil === 'release') this.#hasHeldEvents = true
    this.#writeNext()
    return last
  }

  /** `next` is the next time of the member clock. */
  setMemberTime(next: number): void {
    this.#addTime('member', next - 1)
    this.#writeNext()
  }

  /** User events before this time are ignored, and must stay ignored after a restart. */
  ignoreBefore(time: number): void {
    if (time === 0) return
    this.#addTime('event', time - 1)
    this.#writeNext()
  }

  /** This node is leaving. From now on only the clocks are written. */
  leave(): void {
    if (this.#isLeaving) return
    this.#isLeaving = true
    this.#heldUntil = undefined
    const { event, query } = this.#content.clocks
    if (this.#leaves === 'forget') this.#content.clear()
    this.#addLines('leave\n')
    // Readers discard the earlier lines, but the next process must not deliver these events again.
    this.#addTime('event', event)
    this.#addTime('query', query)
    this.sync(() => undefined)
  }

  /** Calls `done` when everything so far is on disk, or has failed. */
  sync(done: () => void): void {
    this.#onSynced.push(done)
    this.#writeNext()
  }

  wake(): void {
    if (this.#services.clock.now < this.wakeAt) return
    this.wakeAt = Number.POSITIVE_INFINITY
    this.#writeNext()
  }

  #recover(file: Uint8Array): void {
    const { content, damaged } = SnapshotContent.read(file, this.#leaves)
    this.#content = content
    this.#size = file.length
    if (damaged === 0) return
    this.#services.counters.add('folkmoot.snapshot.damaged-lines', damaged)
    this.#isComplete = false
    this.#isTruncated = file.at(-1) !== LINE_FEED
  }

  #addMember(reader: EventReader): void {
    const name = toLatin(reader.name)
    const ip = formatIp(reader.address)
    const address = formatAddress(ip, reader.port)
    // Such a member cannot be rejoined.
    if (name === '' || ip === '') return
    const { alive, failed } = this.#content
    switch (reader.kind) {
      case EVENT.memberJoin:
        return this.#addAlive(name, address)
      case EVENT.memberRestored:
        if (reader.status === STATUS.alive && alive.get(name) !== address) this.#addAlive(name, address)
        return
      case EVENT.memberUpdate:
        if (alive.has(name) && alive.get(name) !== address) this.#addAlive(name, address)
        return
      case EVENT.memberFailed:
        this.#content.setFailed(name, address)
        return this.#addLines(failedLines(name, address))
      case EVENT.memberReap:
        if (!alive.has(name) && !failed.has(name)) return
        this.#content.remove(name)
        return this.#addLines(goneLine(name))
      case EVENT.memberLeave:
        this.#content.remove(name)
        return this.#addLines(goneLine(name))
    }
  }

  #addAlive(name: string, address: string): void {
    this.#content.setAlive(name, address)
    this.#addLines(aliveLine(name, address))
  }

  /** Returns whether the time is new. */
  #addTime(clock: 'member' | 'event' | 'query', time: number): boolean {
    if (time <= this.#content.clocks[clock] || time > LAMPORT_LIMIT) return false
    this.#content.clocks[clock] = time
    this.#addLines(`${clock === 'member' ? '' : `${clock}-`}clock: ${time}\n`)
    return true
  }

  #addLines(text: string): void {
    this.#lines += 1
    this.#pending += text
    if (this.#pending.length <= MAX_PENDING_BYTES) return
    this.#services.counters.add('folkmoot.snapshot.overrun')
    this.#isComplete = false
    this.#pending = ''
  }

  /** Starts the next operation if one is needed and none is running. */
  #writeNext(): void {
    if (this.#isBusy) return
    if (this.#heldUntil !== undefined) return this.#endWaits()
    if (this.wakeAt !== Number.POSITIVE_INFINITY) return this.#dropPending()
    if (!this.#isComplete || this.#isLong) return this.#replace()
    if (this.#pending !== '' || this.#onSynced.length > 0) this.#append()
  }

  get #isLong(): boolean {
    const { alive, failed } = this.#content
    const long = Math.max(MIN_COMPACT_BYTES, COMPACT_BYTES_PER_MEMBER * (alive.size + failed.size))
    return this.#size > long && this.#services.clock.now >= this.#replaceAt
  }

  #append(): void {
    const bytes = fromLatin(this.#pending)
    const { now } = this.#services.clock
    const until = this.#onSynced.length > 0 || now >= this.#syncAt ? 'sync' : 'buffer'
    if (until === 'sync') this.#syncAt = now + SYNC_INTERVAL_MS
    this.#write('append', bytes, until, (outcome) => {
      this.#size += bytes.length
      if (outcome.ok) return
      // A part of it may have been written.
      this.#isComplete = false
      this.#isTruncated = true
      this.#pause(outcome)
    })
  }

  #replace(): void {
    const pending = this.#pending
    // After a leave, the file starts with `leave`, as in Serf: the node must not rejoin.
    const bytes = fromLatin(`${this.#isLeaving ? 'leave\n' : ''}${this.#content.lines()}`)
    this.#write('replace', bytes, 'sync', (outcome) => {
      if (outcome.ok) {
        this.#size = bytes.length
        this.#isComplete = true
        this.#isTruncated = false
        return
      }
      if (!this.#isComplete) return this.#appendAll(outcome)
      this.#pending = pending + this.#pending
      this.#replaceAt = this.#services.clock.now + RETRY_DELAY_MS
      this.#report(outcome)
    })
  }

  /** The fallback if the file could not be replaced. */
  #appendAll(reason: FileError): void {
    const bytes = fromLatin(`${this.#isTruncated ? TRUNCATED_SUFFIX : ''}leave\n${this.#content.lines()}`)
    this.#write('append', bytes, 'sync', (outcome) => {
      this.#size += bytes.length
      this.#isTruncated = !outcome.ok
      if (!outcome.ok) return this.#pause(reason)
      this.#isComplete = true
      this.#replaceAt = this.#services.clock.now + RETRY_DELAY_MS
      this.#report(reason)
    })
  }

  /** Writes these bytes, which include all pending lines. On failure, the lines are dropped. */
  #write(
    type: 'append' | 'replace',
    bytes: Uint8Array,
    until: 'sync' | 'buffer',
    done: (outcome: FileOutcome) => void,
  ): void {
    const { clock, files, counters, onWritten } = this.#services
    const line = this.#lines
    const onSynced = this.#onSynced
    this.#pending = ''
    this.#onSynced = []
    this.#isBusy = true
    const startedAt = clock.now
    const finished = (outcome: FileOutcome) => {
      this.#isBusy = false
      counters.observe(TIMER_METRICS[type], clock.now - startedAt)
      done(outcome)
      if (outcome.ok) {
        onWritten(line)
        for (const synced of onSynced) synced()
      } else this.#onSynced = [...onSynced, ...this.#onSynced]
      this.#writeNext()
    }
    if (type === 'replace') files.replace(this.#path, bytes, FILE_MODE, finished)
    else files.append(this.#path, bytes, FILE_MODE, until, finished)
  }

  /** Nothing more is written until `wakeAt`. */
  #pause(error: FileError): void {
    this.#report(error)
    this.wakeAt = this.#services.clock.now + RETRY_DELAY_MS
  }

  #report(error: FileError): void {
    this.#services.counters.add('folkmoot.snapshot.failed')
    this.#services.onError(error)
  }

  /** Nothing waits for a failing disk. The content is in memory, and the next attempt writes it. */
  #dropPending(): void {
    this.#pending = ''
    this.#endWaits()
  }

  #endWaits(): void {
    this.#services.onWritten(this.#lines)
    for (const done of this.#onSynced.splice(0)) done()
  }
}

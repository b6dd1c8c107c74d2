/**
 * The snapshot: a file with the members and Lamport times that this node knows, for its next start.
 * It is read and written as Serf's `Snapshotter` does.
 *
 * All events go into it, also those that a slow application does not get. Everything that the file
 * should have is also in memory, so the file can be written anew at any time. If the disk refuses,
 * lines are dropped, and the file is replaced as soon as the disk takes it again.
 *
 *     a new line                     appended at once, or with all later ones as soon as the running append has ended
 *     the file is long               replaced; if that fails, tried again after 30 s
 *     the file is damaged,           replaced; if that fails, everything is appended behind a `leave`, which makes readers forget the lines
 *     or lines were dropped          before it; if that fails too, tried again after 30 s
 */

import type { Clock, TimedPart } from '../../actors/actor.ts'
import { EVENT, EventReader, STATUS } from '../../actors/event-records.ts'
import type { FileOutcome } from '../../actors/mail.ts'
import { fromLatin, toLatin } from '../../util/bytes.ts'
import type { Counters } from '../../util/counters.ts'
import { LAMPORT_LIMIT } from '../../util/lamport-clock.ts'
import { formatAddress, formatIp } from '../../wire/address.ts'
import type { FileError, FileRequests } from './file-requests.ts'
import { aliveLine, failedLines, goneLine, SnapshotContent } from './snapshot-format.ts'

/**
 * A file is long with more bytes than this, and more than the second number per member.
 * Both are those of Serf.
 */
const MIN_COMPACT_BYTES = 131_072
const COMPACT_BYTES_PER_MEMBER = 256
/** Milliseconds until the next try after the disk has refused. */
const RETRY_DELAY_MS = 30_000
/**
 * Milliseconds after which an append waits for the disk. So much is lost if the power fails; if the
 * process ends, nothing is.
 */
const SYNC_INTERVAL_MS = 5_000
/** Bytes of lines that wait for the disk. Beyond it they are dropped, and the file is replaced. */
const MAX_PENDING_BYTES = 1_048_576
/** All users may read the file, as with Serf. */
const FILE_MODE = 0o644
const LINE_FEED = 10
const CLOCK_OF: Partial<Record<number, 'event' | 'query'>> = {
  [EVENT.userEvent]: 'event',
  [EVENT.query]: 'query',
}
/** Ends a line that was cut off, so that it is read as neither a time nor a member. */
const TRUNCATED_MARK = ' (cut off)\n'

/** Errors that show a wrong path or missing rights, not a fault of the disk. */
const CONFIGURATION_ERRORS = ['EACCES', 'EPERM', 'EISDIR', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG']

export interface SnapshotServices {
  clock: Clock
  files: FileRequests
  counters: Counters
  /** The file could not be read or written. */
  onError(error: FileError): void
  /** The file has all lines up to this one, or they were given up. */
  onWritten(line: number): void
}

/** Metrics of the time that the disk takes. The names are those of Serf. */
const TIMER_METRICS = { append: 'serf.snapshot.appendLine', replace: 'serf.snapshot.compact' } as const

export class Snapshot implements TimedPart {
  readonly #path: string
  readonly #services: SnapshotServices
  readonly #leaves: 'forget' | 'keep'
  /** The content that the file should have. */
  #content: SnapshotContent
  /** Lines that wait for the disk. */
  #pending = ''
  /** Number of lines so far, written or not. */
  #lines = 0
  /** Bytes of the file. */
  #size = 0
  #isBusy = false
  /** Whether the file and the pending lines together have everything. */
  #isWhole = true
  /** Whether the file may end within a line. */
  #isCutOff = false
  /** From this time on an append waits for the disk, not only for the operating system. */
  #syncAt = Number.NEGATIVE_INFINITY
  /** Before this time a long file is not replaced. */
  #replaceAt = Number.NEGATIVE_INFINITY
  #isLeaving = false
  #onSynced: (() => void)[] = []
  /** When the disk is tried again after it has refused; `Infinity` otherwise. */
  wakeAt = Number.POSITIVE_INFINITY

  constructor(path: string, leaves: 'forget' | 'keep', services: SnapshotServices) {
    this.#path = path
    this.#leaves = leaves
    this.#services = services
    this.#content = new SnapshotContent(leaves)
  }

  /**
   * Reads the file. To be called once, before all events. It fails only for a wrong path or missing
   * rights: a damaged or missing file is replaced.
   */
  restore(done: (outcome: { ok: true; content: SnapshotContent } | FileError) => void): void {
    this.#services.files.read(this.#path, (outcome) => {
      if (outcome.ok) this.#recover(outcome.bytes)
      else if (CONFIGURATION_ERRORS.includes(outcome.code)) return done(outcome)
      else if (outcome.code !== 'ENOENT') {
        this.#isWhole = false
        this.#report(outcome)
      }
      done({ ok: true, content: this.#content })
      this.#writeNext()
    })
  }

  /**
   * Takes packed events. Returns the last line with a new time of an event or query, or 0. The
   * application must not get the events before this line is written.
   */
  addEvents(bytes: Uint8Array): number {
    if (this.#isLeaving) return 0
    let last = 0
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      if (reader.isMember) this.#addMember(reader)
      const clock = CLOCK_OF[reader.kind]
      if (clock !== undefined && this.#addTime(clock, reader.lamportTime)) last = this.#lines
    }
    this.#writeNext()
    return last
  }

  /** `next` is the next time of the member clock. */
  setMemberTime(next: number): void {
    this.#addTime('member', next - 1)
    this.#writeNext()
  }

  /** User events before this time are ignored. They must stay ignored after the next start. */
  ignoreBefore(time: number): void {
    if (time === 0 || this.#isLeaving) return
    this.#addTime('event', time - 1)
    this.#writeNext()
  }

  /** This node leaves. From now on only the time of the member clock is written. */
  leave(): void {
    if (this.#isLeaving) return
    this.#isLeaving = true
    if (this.#leaves === 'forget') this.#content.clear()
    this.#addLines('leave\n')
    this.sync(() => undefined)
  }

  /** Calls `done` when the disk has everything so far, or has refused it. */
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
    this.#isWhole = false
    this.#isCutOff = file.at(-1) !== LINE_FEED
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
    this.#isWhole = false
    this.#pending = ''
  }

  /** Starts the next operation, if one is needed and none is running. */
  #writeNext(): void {
    if (this.#isBusy) return
    if (this.wakeAt !== Number.POSITIVE_INFINITY) return this.#dropPending()
    if (!this.#isWhole || this.#isLong) return this.#replace()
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
      this.#isWhole = false
      this.#isCutOff = true
      this.#pause(outcome)
    })
  }

  #replace(): void {
    const pending = this.#pending
    // After a leave the file begins with it, as with Serf: the cluster is not to be rejoined.
    const bytes = fromLatin(`${this.#isLeaving ? 'leave\n' : ''}${this.#content.lines()}`)
    this.#write('replace', bytes, 'sync', (outcome) => {
      if (outcome.ok) {
        this.#size = bytes.length
        this.#isWhole = true
        this.#isCutOff = false
        return
      }
      if (!this.#isWhole) return this.#appendAll(outcome)
      this.#pending = pending + this.#pending
      this.#replaceAt = this.#services.clock.now + RETRY_DELAY_MS
      this.#report(outcome)
    })
  }

  /** Appends everything, if the file could not be replaced. */
  #appendAll(reason: FileError): void {
    const bytes = fromLatin(`${this.#isCutOff ? TRUNCATED_MARK : ''}leave\n${this.#content.lines()}`)
    this.#write('append', bytes, 'sync', (outcome) => {
      this.#size += bytes.length
      this.#isCutOff = !outcome.ok
      if (!outcome.ok) return this.#pause(reason)
      this.#isWhole = true
      this.#replaceAt = this.#services.clock.now + RETRY_DELAY_MS
      this.#report(reason)
    })
  }

  /** Writes these bytes, which have all pending lines. If it fails, the lines are dropped. */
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

  /** Nothing waits for a disk that refuses. Everything is in memory, and the next try writes it. */
  #dropPending(): void {
    this.#pending = ''
    this.#services.onWritten(this.#lines)
    for (const done of this.#onSynced.splice(0)) done()
  }
}

/** A snapshot on a simulated disk, without the rest of a member. */

import { type FileError, FileRequests } from '../../../src/dispatch/files/file-requests.ts'
import { Snapshot } from '../../../src/dispatch/files/snapshot.ts'
import type { SnapshotContent } from '../../../src/dispatch/files/snapshot-format.ts'
import {
  EVENT,
  type MemberEventKind,
  writeMemberRecord,
  writeUserEvent,
} from '../../../src/mail/event-records.ts'
import { SimulatedDisk } from '../../../src/simulator/disk.ts'
import { Schedule } from '../../../src/simulator/schedule.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { utf8 } from '../text.ts'
import { userEvent } from './user-event.ts'

export const PATH = 'snapshot'

/** Packed member events: kind, name and the last number of the address. */
export function memberEvents(...members: [kind: MemberEventKind, name: string | Uint8Array, host: number][]) {
  const pack = new ByteBuffer()
  for (const [kind, name, host] of members) {
    writeMemberRecord(pack, kind, {
      status: kind === EVENT.memberFailed ? 4 : kind === EVENT.memberLeave ? 3 : 1,
      row: host,
      instance: 1,
      incarnation: 1,
      statusTime: 0,
      port: 5000,
      versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
      address: Uint8Array.of(127, 0, 0, host),
      name: typeof name === 'string' ? utf8(name) : name,
      meta: utf8(''),
    })
  }
  return pack.take()
}

export function userEvents(...times: number[]): Uint8Array {
  const pack = new ByteBuffer()
  for (const time of times) writeUserEvent(pack, time, 'single', userEvent('deploy'))
  return pack.take()
}

export class LoneSnapshot {
  readonly schedule = new Schedule()
  readonly disk: SimulatedDisk
  readonly counters = new Counters()
  readonly errors: FileError[] = []
  /** The last line that was written or given up. */
  written = 0
  snapshot: Snapshot
  #files: FileRequests
  #life = 0

  constructor(seed = 1, leaves: 'forget' | 'keep' = 'forget') {
    const random = new SeededRandom(seed)
    this.disk = new SimulatedDisk(this.schedule, () => random)
    this.#files = this.#newFiles()
    this.snapshot = this.#newSnapshot(leaves)
  }

  get text(): string {
    return Buffer.from(this.disk.read(PATH) ?? []).toString('utf8')
  }

  /** Starts a new process on the same disk, and returns what it reads. */
  restart(leaves: 'forget' | 'keep' = 'forget'): Pick<SnapshotContent, 'alive' | 'failed' | 'clocks'> {
    this.disk.crash()
    this.#files = this.#newFiles()
    this.snapshot = this.#newSnapshot(leaves)
    const found: Pick<SnapshotContent, 'alive' | 'failed' | 'clocks'>[] = []
    this.snapshot.restore((outcome) => {
      if (!outcome.ok) throw new Error(outcome.message)
      const { alive, failed, clocks } = outcome.content
      found.push({ alive: new Map(alive), failed: new Map(failed), clocks: { ...clocks } })
    })
    while (found.length === 0 && this.schedule.step(this.schedule.now + 60_000)) {
      // Reads the file.
    }
    return found[0]
  }

  /** Lets virtual time pass, and wakes the snapshot when it is due. */
  run(milliseconds: number): void {
    const until = this.schedule.now + milliseconds
    while (this.schedule.step(Math.min(until, Math.max(this.schedule.now, this.snapshot.wakeAt)))) {
      // Writes files.
    }
    if (this.snapshot.wakeAt > until) {
      this.schedule.step(until)
      return
    }
    this.snapshot.wake()
    this.run(until - this.schedule.now)
  }

  #newFiles(): FileRequests {
    this.#life += 1
    const life = this.#life
    const files: FileRequests = new FileRequests((operation) =>
      this.disk.run(operation, (number, outcome) => {
        if (life === this.#life) files.onFinished(number, outcome)
      }),
    )
    return files
  }

  #newSnapshot(leaves: 'forget' | 'keep'): Snapshot {
    return new Snapshot(PATH, leaves, {
      files: this.#files,
      counters: this.counters,
      clock: this.schedule,
      onError: (error) => this.errors.push(error),
      onWritten: (line) => {
        this.written = line
      },
    })
  }
}

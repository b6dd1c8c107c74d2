/**
 * The disk of a simulated node. Files outlive the process. Operations take a random time, and those
 * on one file run in order. Faults are set from outside: the disk can be full or read-only, a crash
 * can interrupt a write, and a power failure loses what was not synced.
 */

import type { FileOperation, FileOutcome } from '../mail/mail.ts'
import { EMPTY } from '../util/bytes.ts'
import type { SeededRandom } from '../util/random.ts'
import type { Schedule } from './schedule.ts'

/** The maximum duration of an operation, without `delay`. */
const MAX_LATENCY_MS = 5

interface File {
  bytes: Uint8Array
  /** Bytes that remain after a power failure. */
  synced: number
}

interface PendingOperation {
  operation: FileOperation
  isLost: boolean
}

type WriteOperation = Exclude<FileOperation, { type: 'read' }>

export class SimulatedDisk {
  readonly #schedule: Schedule
  /**
   * Created with the first operation, so that the random numbers of nodes without files
   * do not depend on it.
   */
  readonly #makeRandom: () => SeededRandom
  #made: SeededRandom | undefined
  readonly #files = new Map<string, File>()
  #inFlight: PendingOperation[] = []
  readonly #freeAt = new Map<string, number>()
  /** The total bytes for all files. A write beyond it is truncated, and fails. */
  capacity = Number.POSITIVE_INFINITY
  /**
   * Whether files can be written, and whether new files can be created. Replacing a file
   * needs a new one.
   */
  mode: 'writable' | 'no-new-files' | 'read-only' = 'writable'
  /** Milliseconds that are added to each operation. */
  delay = 0

  constructor(schedule: Schedule, makeRandom: () => SeededRandom) {
    this.#schedule = schedule
    this.#makeRandom = makeRandom
  }

  get #random(): SeededRandom {
    this.#made ??= this.#makeRandom()
    return this.#made
  }

  /** The content of a file; undefined if it does not exist. */
  read(path: string): Uint8Array | undefined {
    return this.#files.get(path)?.bytes.slice()
  }

  /** Creates or replaces a file from outside of the node. */
  write(path: string, bytes: Uint8Array): void {
    this.#files.set(path, { bytes: bytes.slice(), synced: bytes.length })
  }

  run(operation: FileOperation, finished: (operationId: number, outcome: FileOutcome) => void): void {
    const { path, operationId } = operation
    const startAt = Math.max(this.#schedule.now, this.#freeAt.get(path) ?? 0)
    const at = startAt + this.#random.next() * MAX_LATENCY_MS + this.delay
    this.#freeAt.set(path, at)
    const inFlight = { operation, isLost: false }
    this.#inFlight.push(inFlight)
    this.#schedule.at(at, () => {
      if (inFlight.isLost) return
      this.#inFlight = this.#inFlight.filter((one) => one !== inFlight)
      finished(operationId, this.#do(operation))
    })
  }

  /**
   * The process has crashed. An append in progress is written up to a random length, and a
   * replacement completely or not at all.
   */
  crash(): void {
    for (const inFlight of this.#inFlight) {
      inFlight.isLost = true
      const { operation } = inFlight
      // Operations run in order. If one did not happen, the later ones did not either.
      const share = this.#random.next()
      if (operation.type === 'append')
        this.#append(operation, Math.floor(share * (operation.bytes.length + 1)))
      else if (operation.type === 'replace' && share < 0.5) this.#do(operation)
      if (operation.type === 'append' || operation.type === 'replace') break
    }
    for (const inFlight of this.#inFlight) inFlight.isLost = true
    this.#inFlight = []
    this.#freeAt.clear()
  }

  /** A power failure after a crash. Bytes that were not synced are gone, or read as zeros. */
  losePower(what: 'gone' | 'zeroed'): void {
    for (const file of this.#files.values()) {
      if (what === 'gone') file.bytes = file.bytes.slice(0, file.synced)
      else file.bytes.fill(0, file.synced)
    }
  }

  #do(operation: FileOperation): FileOutcome {
    if (operation.type !== 'read') return this.#write(operation)
    const file = this.#files.get(operation.path)
    if (file !== undefined) return { ok: true, bytes: file.bytes.slice() }
    return { ok: false, code: 'ENOENT', message: `no such file: ${operation.path}` }
  }

  #write(operation: WriteOperation): FileOutcome {
    const { type, path, bytes } = operation
    const isNew = type !== 'append' || !this.#files.has(path)
    if (this.mode === 'read-only' || (this.mode === 'no-new-files' && isNew)) {
      return { ok: false, code: 'EROFS', message: `read-only: ${path}` }
    }
    // During a replacement, both files need room.
    const used = [...this.#files.values()].reduce((sum, file) => sum + file.bytes.length, 0)
    const room = Math.max(0, this.capacity - used)
    if (bytes.length > room) {
      if (type === 'append') this.#append(operation, room)
      return { ok: false, code: 'ENOSPC', message: `no space left: ${path}` }
    }
    if (type === 'replace') this.write(path, bytes)
    if (type === 'append') this.#append(operation, bytes.length)
    return { ok: true, bytes: EMPTY }
  }

  #append({ path, bytes, until }: Extract<FileOperation, { type: 'append' }>, count: number): void {
    const file = this.#files.get(path) ?? { bytes: EMPTY, synced: 0 }
    const longer = new Uint8Array(file.bytes.length + count)
    longer.set(file.bytes)
    longer.set(bytes.subarray(0, count), file.bytes.length)
    const synced = until === 'sync' && count === bytes.length ? longer.length : file.synced
    this.#files.set(path, { bytes: longer, synced })
  }
}

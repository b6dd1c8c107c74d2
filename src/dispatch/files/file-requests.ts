/**
 * File operations of dispatch. Their outcomes come as mail, so each one waits here with
 * its callback.
 */
import type { FileOperation, FileOutcome } from '../../actors/mail.ts'

/** The outcome of an operation that has failed. */
export type FileError = Extract<FileOutcome, { ok: false }>

type OnOutcome = (outcome: FileOutcome) => void

/**
 * Operations at one time, for all files. More are refused with EBUSY. Each part of dispatch has one
 * at a time, so only an application that sets tags or keys without waiting reaches this.
 */
const MAX_OPERATIONS = 64

export class FileRequests {
  readonly #start: (operation: FileOperation) => void
  readonly #waiting = new Map<number, OnOutcome>()
  #last = 0

  /** `start` carries out an operation, whose outcome then comes to `finished`. */
  constructor(start: (operation: FileOperation) => void) {
    this.#start = start
  }

  /** Number of operations without an outcome. */
  get inFlight(): number {
    return this.#waiting.size
  }

  read(path: string, onOutcome: OnOutcome): void {
    this.#run({ type: 'read', number: this.#next(), path }, onOutcome)
  }

  append(
    path: string,
    bytes: Uint8Array,
    mode: number,
    until: 'sync' | 'buffer',
    onOutcome: OnOutcome,
  ): void {
    this.#run({ type: 'append', number: this.#next(), path, bytes, mode, until }, onOutcome)
  }

  replace(path: string, bytes: Uint8Array, mode: number, onOutcome: OnOutcome): void {
    this.#run({ type: 'replace', number: this.#next(), path, bytes, mode }, onOutcome)
  }

  /** Mail: the outcome of an operation. */
  finished(id: number, outcome: FileOutcome): void {
    const onOutcome = this.#waiting.get(id)
    this.#waiting.delete(id)
    onOutcome?.(outcome)
  }

  #next(): number {
    this.#last += 1
    return this.#last
  }

  #run(operation: FileOperation, onOutcome: OnOutcome): void {
    if (this.#waiting.size >= MAX_OPERATIONS) {
      onOutcome({ ok: false, code: 'EBUSY', message: `${MAX_OPERATIONS} operations on files are under way` })
      return
    }
    this.#waiting.set(operation.number, onOutcome)
    this.#start(operation)
  }
}

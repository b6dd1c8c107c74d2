/**
 * The in-flight file operations of dispatch. Results arrive as mail, so the callbacks are kept
 * here.
 */
import type { FileOperation, FileOutcome } from '../../mail/mail.ts'

/** The result of a failed operation. */
export type FileError = Extract<FileOutcome, { ok: false }>

type OnOutcome = (outcome: FileOutcome) => void

/**
 * Concurrent operations on all files. Further ones fail with EBUSY. Each component of dispatch runs one
 * at a time, so only an application that sets tags or keys without awaiting them reaches this.
 */
const MAX_OPERATIONS = 64

export class FileRequests {
  readonly #start: (operation: FileOperation) => void
  readonly #pending = new Map<number, OnOutcome>()
  #last = 0

  /** `start` performs an operation, whose result is then passed to `onFinished`. */
  constructor(start: (operation: FileOperation) => void) {
    this.#start = start
  }

  get inFlight(): number {
    return this.#pending.size
  }

  read(path: string, onOutcome: OnOutcome): void {
    this.#run({ type: 'read', operationId: this.#next(), path }, onOutcome)
  }

  append(
    path: string,
    bytes: Uint8Array,
    mode: number,
    until: 'sync' | 'buffer',
    onOutcome: OnOutcome,
  ): void {
    this.#run({ type: 'append', operationId: this.#next(), path, bytes, mode, until }, onOutcome)
  }

  replace(path: string, bytes: Uint8Array, mode: number, onOutcome: OnOutcome): void {
    this.#run({ type: 'replace', operationId: this.#next(), path, bytes, mode }, onOutcome)
  }

  checkWritable(path: string, bytes: Uint8Array, mode: number, onOutcome: OnOutcome): void {
    this.#run({ type: 'check-writable', operationId: this.#next(), path, bytes, mode }, onOutcome)
  }

  /** Handles the result of an operation. */
  onFinished(id: number, outcome: FileOutcome): void {
    const onOutcome = this.#pending.get(id)
    this.#pending.delete(id)
    onOutcome?.(outcome)
  }

  #next(): number {
    this.#last += 1
    return this.#last
  }

  #run(operation: FileOperation, onOutcome: OnOutcome): void {
    if (this.#pending.size >= MAX_OPERATIONS) {
      onOutcome({
        ok: false,
        code: 'EBUSY',
        message: `${MAX_OPERATIONS} file operations are already in flight`,
      })
      return
    }
    this.#pending.set(operation.operationId, onOutcome)
    this.#start(operation)
  }
}

type ReadResult = { ok: true; bytes: Uint8Array | undefined } | FileError

/** `bytes` is undefined if there is no path or no file. */
export function readIfThere(files: FileRequests, path: string, onRead: (outcome: ReadResult) => void): void {
  if (path === '') return onRead({ ok: true, bytes: undefined })
  files.read(path, (outcome) =>
    onRead(!outcome.ok && outcome.code === 'ENOENT' ? { ok: true, bytes: undefined } : outcome),
  )
}

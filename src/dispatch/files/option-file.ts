/**
 * A file that persists the value of an option, with its fingerprint. A start only plans its writes,
 * so that it changes nothing if it fails:
 *
 *     defer: can they be written? --> flush: write them in order --> later changes of the file
 *
 * A later change flushes first. With an outdated fingerprint, the next start would undo that change.
 */
import { FileUnwritable, type KeptFile } from '../../errors/errors.ts'
import type { FileError, FileRequests } from './file-requests.ts'

export interface DeferredWrite {
  readonly path: string
  readonly bytes: Uint8Array
  /** It may fail, since a member also starts from a read-only directory. */
  readonly isOptional?: boolean
}

type OnWritten = (outcome: { ok: true } | FileError) => void

/** Only the owner may read these files, as with Serf. */
const FILE_MODE = 0o600

export class OptionFile {
  readonly kind: KeptFile
  /** Empty if the member has no such file. */
  readonly path: string
  readonly #files: FileRequests
  #deferred: DeferredWrite[] = []
  /** The callers that wait for the running flush: one for each command in flight. */
  readonly #waiting: OnWritten[] = []

  constructor(kind: KeptFile, path: string, files: FileRequests) {
    this.kind = kind
    this.path = path
    this.#files = files
  }

  /** Keeps the writes for `flush`. A member that could not make them must not start. */
  defer(writes: readonly DeferredWrite[], done: (error?: Error) => void): void {
    const [write, ...rest] = writes
    if (write === undefined) return done()
    this.#deferred.push(write)
    if (write.isOptional) return this.defer(rest, done)
    this.#files.checkWritable(write.path, write.bytes, FILE_MODE, (outcome) =>
      outcome.ok ? this.defer(rest, done) : done(new FileUnwritable(this.kind, write.path, outcome.message)),
    )
  }

  /** Makes the deferred writes. After a failure, the next call continues with the failed one. */
  flush(done: OnWritten): void {
    if (this.#waiting.push(done) === 1) this.#writeNext()
  }

  /** Calls `done` when no flush is running. */
  awaitFlush(done: () => void): void {
    if (this.#waiting.length === 0) done()
    else this.#waiting.push(done)
  }

  replace(bytes: Uint8Array, done: OnWritten): void {
    this.flush((outcome) =>
      outcome.ok ? this.#files.replace(this.path, bytes, FILE_MODE, done) : done(outcome),
    )
  }

  #writeNext(): void {
    const [write] = this.#deferred
    if (write === undefined) return this.#finish({ ok: true })
    this.#files.replace(write.path, write.bytes, FILE_MODE, (outcome) => {
      if (!outcome.ok && !write.isOptional) return this.#finish(outcome)
      this.#deferred = this.#deferred.slice(1)
      this.#writeNext()
    })
  }

  #finish(outcome: Parameters<OnWritten>[0]): void {
    for (const done of this.#waiting.splice(0)) done(outcome)
  }
}

/**
 * Decides between an option and the file that persists its value: the one that changed last wins.
 * `FILE.fingerprint` has a hash of the option at the previous start.
 *
 *     the hash is the same  --> the file has all later changes
 *     it is missing         --> write it. Nothing shows which is newer, so the file stays
 *     it differs            --> write the option into the file --> write the hash
 *
 * A crash between the two writes leaves the old hash, so the next start repeats both.
 */
import { createHash } from 'node:crypto'
import { FileUnreadable, FileUnwritable, type KeptFile } from '../../errors/errors.ts'
import { isEqual, toLatin } from '../../util/bytes.ts'
import { type FileRequests, readIfThere } from './file-requests.ts'

export interface PersistedOption {
  readonly file: KeptFile
  readonly path: string
  /** The mode of both files. */
  readonly mode: number
  /** The value of the option, in the format of the file. */
  readonly option: Uint8Array
  /** The value in the file, formatted in the same way. Undefined if there is no file. */
  readonly stored: Uint8Array | undefined
  /** False for a value that the file cannot have. The old hash then stays, in case that option returns. */
  readonly canWin: boolean
}

/** Which of the two changed last. */
export type Newer = 'option' | 'file' | 'unknown'

const FINGERPRINT_PATTERN = /^[0-9a-f]{64}$/

/** Brings the file and the fingerprint up to date. `done` gets the winner, or the reason not to start. */
export function reconcile(
  files: FileRequests,
  { file, path, mode, option, stored, canWin }: PersistedOption,
  done: (result: Newer | Error) => void,
): void {
  const fingerprintPath = `${path}.fingerprint`
  const current = fingerprintOf(option)
  const line = new TextEncoder().encode(`${current}\n`)
  const write = (target: string, bytes: Uint8Array, next: () => void) =>
    files.replace(target, bytes, mode, (outcome) =>
      outcome.ok ? next() : done(new FileUnwritable(file, target, outcome.message)),
    )
  // With an outdated fingerprint, each start would undo the later changes of the file.
  const writeFingerprint = () => write(fingerprintPath, line, () => done('option'))

  readIfThere(files, fingerprintPath, (outcome) => {
    if (!outcome.ok) return done(new FileUnreadable(file, fingerprintPath, outcome.message))
    const previous = outcome.bytes === undefined ? '' : toLatin(outcome.bytes).trim()
    // This write can fail, since a member also starts from a read-only directory.
    if (!FINGERPRINT_PATTERN.test(previous))
      return files.replace(fingerprintPath, line, mode, () => done('unknown'))
    if (previous === current || !canWin) return done('file')
    if (stored !== undefined && isEqual(stored, option)) return writeFingerprint()
    write(path, option, writeFingerprint)
  })
}

/** Keys are random and have at least 128 bits, so their hash reveals nothing. */
function fingerprintOf(option: Uint8Array): string {
  return createHash('sha256').update('folkmoot option\n').update(option).digest('hex')
}

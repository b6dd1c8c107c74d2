/** Options about files that a member keeps. */

import { InvalidOption } from '../errors/errors.ts'
import type { Completed } from '../util/optional.ts'
import { flag } from './validation.ts'

export interface FileOptions {
  /**
   * A file that persists the member list and Lamport clocks, in Serf's format. After a restart, the
   * member rejoins, and delivers no event or query a second time.
   */
  snapshotPath?: string | undefined
  /**
   * Rejoins from the snapshot even after a graceful leave.
   * @default false
   */
  rejoinAfterLeave?: boolean | undefined
  /**
   * A file that persists the tags, as a JSON object of strings. It overrides `tags`, except for
   * the tags whose option has changed since the previous start. `setTags()` writes it before broadcasting.
   *
   * To find the changed tags, the member keeps a copy of the option in `FILE.option`. `fixedTags` and
   * `ready` do not count as a change. A changed option replaces all tags of the file, with a warning, if
   * that copy is missing or if both together are too long.
   */
  tagsFile?: string | undefined
  /**
   * A file that persists the keys, as a JSON array of base64 strings, primary key first. It
   * overrides `encryptionKeys`, unless that option has changed since the previous start. Each change
   * is written before it is confirmed.
   *
   * Until the member has met a peer, a replaced key stays in the file, and returns if you restore or
   * remove the option.
   */
  keyringFile?: string | undefined
}

/** An empty path stands for no file. */
export type FileSettings = Completed<FileOptions>

export function hasFiles({ snapshotPath, tagsFile, keyringFile }: FileSettings): boolean {
  return snapshotPath + tagsFile + keyringFile !== ''
}

/** Checks the paths, and that no two files share one, since they would overwrite each other. */
export function validateFiles(options: FileOptions): FileSettings {
  const snapshotPath = validatePath('snapshotPath', options.snapshotPath, [])
  const tagsFile = validatePath('tagsFile', options.tagsFile, [snapshotPath])
  const keyringFile = validatePath('keyringFile', options.keyringFile, [snapshotPath, tagsFile])
  const rejoinAfterLeave = flag('rejoinAfterLeave', options.rejoinAfterLeave ?? false)
  return { snapshotPath, rejoinAfterLeave, tagsFile, keyringFile }
}

function validatePath(option: string, value: unknown, others: readonly string[]): string {
  if (value === undefined) return ''
  if (typeof value !== 'string' || value === '' || value.includes('\0')) {
    throw new InvalidOption(option, value, 'the path of a file')
  }
  if (others.includes(value)) throw new InvalidOption(option, value, 'a file of its own')
  return value
}

/** Chooses the keys with which a member starts: those of its options, or those of its keyring file. */
import { isEqual } from '../../util/bytes.ts'
import { writeKeyring } from './keyring.ts'
import type { DeferredWrite } from './option-file.ts'
import type { Fingerprint } from './option-fingerprint.ts'

type Keys = readonly Uint8Array[]

export interface KeySources {
  readonly path: string
  readonly fingerprint: Fingerprint
  /** The keys as the application has passed them. */
  readonly option: Keys
  /** The same, except after a restart of the actors, which keep the member's keys. */
  readonly current: Keys
  /** Undefined if there is no file. */
  readonly stored: Keys | undefined
}

export interface StartKeys {
  readonly keys: Keys
  readonly writes: DeferredWrite[]
  /** The writes replace keys that may be the only way into the cluster, so a peer must accept the new ones first. */
  readonly needsPeer: boolean
  readonly info?: string
  readonly warning?: string
}

export function chooseKeys({ path, fingerprint, option, current, stored }: KeySources): StartKeys {
  const bytes = writeKeyring(option)
  // A file cannot be empty. Without keys in the options, the old fingerprint stays in case they return.
  const newer =
    option.length === 0 && fingerprint.newer(bytes) === 'option' ? 'file' : fingerprint.newer(bytes)
  const writes = newer === 'file' ? [] : fingerprint.updateTo(bytes)
  if (stored === undefined) {
    const keys = newer === 'option' ? option : current
    return { keys, writes: [...writes, { path, bytes: writeKeyring(keys) }], needsPeer: false }
  }
  const ofFile = { keys: stored, writes, needsPeer: false }
  if (option.length === 0 || isEqual(writeKeyring(stored), bytes)) return ofFile
  if (newer === 'option') {
    const info = `the keys of the options have changed, and replace those of ${path} once this member has met a peer`
    return { keys: option, writes: [{ path, bytes }, ...writes], needsPeer: true, info }
  }
  const text = `this member uses the keys of ${path}, not those of encryptionKeys or FOLKMOOT_KEY`
  if (newer === 'file') return { ...ofFile, info: text }
  return {
    ...ofFile,
    warning: `${text}. If the keys of the file are outdated or have leaked, delete it and restart`,
  }
}

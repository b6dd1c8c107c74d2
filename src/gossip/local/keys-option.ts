/** Compares the option of the keys with the one in the crash memory. */
import { isEqual } from '../../util/bytes.ts'
import { hashOfKeys } from '../../wire/framing/keys-hash.ts'
import { OPTION_HASH_BYTES, type SavedState } from '../crash-memory.ts'

export function hashOfOption(option: readonly Uint8Array[]): Uint8Array {
  return hashOfKeys(option).slice(0, OPTION_HASH_BYTES)
}

/**
 * Whether the option has changed after the saved keys, as in a process that takes a share over with a
 * new secret. An option without keys never wins, as beside a keyring file.
 */
export function isOptionNewer(option: readonly Uint8Array[], { keysOption }: SavedState): boolean {
  return option.length > 0 && keysOption !== undefined && !isEqual(keysOption, hashOfOption(option))
}

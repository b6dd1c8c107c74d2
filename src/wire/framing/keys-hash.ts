/** Apart from the keyring, because the detector's thread loads no hash function. */
import { createHash } from 'node:crypto'

/** The SHA-256 of a list of keys, in their order. */
export function hashOfKeys(keys: readonly Uint8Array[]): Uint8Array {
  const hash = createHash('sha256')
  for (const key of keys) hash.update(Uint8Array.of(key.length)).update(key)
  return Uint8Array.from(hash.digest())
}

/**
 * Shared memory that survives a crash of the actors. It holds this node's incarnation, Lamport
 * clocks, tags and keys. Gossip writes it, and the supervisor reads it after gossip has stopped.
 * The facade has everything else that a restart needs.
 *
 *     f64 incarnation | f64 member clock | f64 event clock | f64 query clock | tags | keys | verify
 *     tags            u16 length plus one (0: never written) | meta in wire format
 *     keys            u16 count plus one (0: never changed)  | u8 length and bytes of each
 *                     The last 16 bytes of their room, unless the keys need them: a hash of the
 *                     option from which the keys were changed (zeros: unknown)
 *     verify          u8: 0 if never changed; else 4, plus 1 for incoming and 2 for outgoing
 *
 * Every gossip turn writes the four numbers. No atomics are needed, since nothing reads them while
 * gossip runs.
 */
import type { Verification } from '../mail/commands.ts'
import { MAX_KEYS } from '../wire/framing/keyring.ts'
import { MAX_TAGS_BYTES } from '../wire/tags.ts'

const CLOCK_SLOTS = 4
const MAX_KEY_BYTES = 32
const TAGS_OFFSET = CLOCK_SLOTS * 8
const KEYS_OFFSET = TAGS_OFFSET + 2 + MAX_TAGS_BYTES
const VERIFY_OFFSET = KEYS_OFFSET + 2 + MAX_KEYS * (1 + MAX_KEY_BYTES)
export const OPTION_HASH_BYTES = 16
/** The processes of a share exchange this memory, so its size is part of their protocol. */
const TOTAL_BYTES = VERIFY_OFFSET + 1
const OPTION_HASH_OFFSET = VERIFY_OFFSET - OPTION_HASH_BYTES

/** The state at the end of gossip's last turn. */
export interface SavedState {
  /** 0 if gossip had not started. */
  incarnation: number
  /** The next times of the clocks. */
  memberTime: number
  eventTime: number
  queryTime: number
  /** The encoded tags; undefined if unchanged since startup. */
  meta: Uint8Array | undefined
  /** The keys, the primary first; undefined if unchanged since startup. */
  keys: Uint8Array[] | undefined
  /** The hash of the option from which the keys were changed; undefined if that is unknown. */
  keysOption: Uint8Array | undefined
  /** Whether packets must be encrypted; undefined if unchanged since startup. */
  verify: Verification | undefined
}

export function newCrashMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(TOTAL_BYTES)
}

export class CrashMemory {
  readonly #numbers: Float64Array
  readonly #view: DataView
  readonly #bytes: Uint8Array

  constructor(memory: SharedArrayBuffer) {
    this.#numbers = new Float64Array(memory, 0, CLOCK_SLOTS)
    this.#view = new DataView(memory)
    this.#bytes = new Uint8Array(memory)
  }

  /** Stores the four numbers. */
  saveNumbers(incarnation: number, memberTime: number, eventTime: number, queryTime: number): void {
    const numbers = this.#numbers
    numbers[0] = incarnation
    numbers[1] = memberTime
    numbers[2] = eventTime
    numbers[3] = queryTime
  }

  /** Stores the encoded tags, which must be within their limit. */
  saveTags(meta: Uint8Array): void {
    this.#bytes.set(meta, TAGS_OFFSET + 2)
    this.#view.setUint16(TAGS_OFFSET, meta.length + 1)
  }

  saveKeys(keys: readonly Uint8Array[], keysOption?: Uint8Array): void {
    this.#bytes.fill(0, KEYS_OFFSET + 2, VERIFY_OFFSET)
    if (keysOption !== undefined) this.#bytes.set(keysOption, OPTION_HASH_OFFSET)
    let at = KEYS_OFFSET + 2
    for (const key of keys) {
      this.#bytes[at] = key.length
      this.#bytes.set(key, at + 1)
      at += 1 + key.length
    }
    this.#view.setUint16(KEYS_OFFSET, keys.length + 1)
  }

  saveVerification({ verifyIncoming, verifyOutgoing }: Verification): void {
    this.#bytes[VERIFY_OFFSET] = 4 + (verifyIncoming ? 1 : 0) + (verifyOutgoing ? 2 : 0)
  }

  recall(): SavedState {
    const [incarnation, memberTime, eventTime, queryTime] = this.#numbers
    const metaLength = this.#view.getUint16(TAGS_OFFSET)
    const meta =
      metaLength === 0 ? undefined : this.#bytes.slice(TAGS_OFFSET + 2, TAGS_OFFSET + 2 + metaLength - 1)
    const keys = this.#recalledKeys()
    const keysOption = keys && this.#recalledOption(keys)
    const flags = this.#bytes[VERIFY_OFFSET]
    const verify: Verification | undefined =
      flags === 0 ? undefined : { verifyIncoming: (flags & 1) > 0, verifyOutgoing: (flags & 2) > 0 }
    return { incarnation, memberTime, eventTime, queryTime, meta, keys, keysOption, verify }
  }

  #recalledOption(keys: readonly Uint8Array[]): Uint8Array | undefined {
    const keysEnd = keys.reduce((end, key) => end + 1 + key.length, KEYS_OFFSET + 2)
    const hash = this.#bytes.slice(OPTION_HASH_OFFSET, VERIFY_OFFSET)
    return keysEnd <= OPTION_HASH_OFFSET && hash.some((byte) => byte !== 0) ? hash : undefined
  }

  #recalledKeys(): Uint8Array[] | undefined {
    const count = this.#view.getUint16(KEYS_OFFSET)
    if (count === 0) return undefined
    const keys: Uint8Array[] = []
    let at = KEYS_OFFSET + 2
    while (keys.length < count - 1) {
      const length = this.#bytes[at]
      keys.push(this.#bytes.slice(at + 1, at + 1 + length))
      at += 1 + length
    }
    return keys
  }
}

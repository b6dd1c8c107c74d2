/**
 * The first bytes of a link in each direction. The opener is a ping with the field `Link`, so the
 * label, the keys and the check of the name apply to it. All numbers are big-endian.
 *
 *     Link       u8 version | u32 receiving process | u32 sending process | 32 bytes of secret
 *     greeting   u8 ACCEPTED or RETRY | u16 count | u32 for each process of the member
 */

/**
 * A member that accepts links advertises this as its lowest Serf protocol. Serf advertises 2, and
 * only compares the number.
 */
export const LINKS_MIN_PROTOCOL = 1

/** `min` and `max` are the Serf protocols of a member. */
export function advertisesLinks(min: number, max: number): boolean {
  return min === LINKS_MIN_PROTOCOL && max >= 5
}

/** The only process of a member that is not shared. */
export const SOLE_PROCESS = 0
/** How long a link still brings new messages and requests after the key of its opener was removed. */
export const KEY_CHANGE_TIMEOUT_MS = 30_000

const VERSION = 1
const SECRET_START = 9
const OFFER_BYTES = SECRET_START + 32
/** No message of memberlist starts with these. */
const ACCEPTED = 0x4c
const RETRY = 0x52
const GREETING_HEADER_BYTES = 3
export const MAX_PROCESSES = 2_048

export interface LinkOffer {
  readonly receiver: number
  /** Identifies the dialling process across its links. */
  readonly sender: number
  /** The pre-shared key of the Noise handshake. Only used if the opener is encrypted. */
  readonly secret: Uint8Array
}

export interface Greeting {
  /** If false, the member cannot accept the link now, or has no such process. */
  readonly isAccepted: boolean
  readonly processes: readonly number[]
}

export function writeOffer({ receiver, sender, secret }: LinkOffer): Uint8Array {
  const bytes = new Uint8Array(OFFER_BYTES)
  bytes[0] = VERSION
  bytes.set(writeProcesses([receiver, sender]), 1)
  bytes.set(secret, SECRET_START)
  return bytes
}

/** Undefined if the offer is malformed. Later versions may append fields. */
export function readOffer(bytes: Uint8Array): LinkOffer | undefined {
  if (bytes.length < OFFER_BYTES || bytes[0] !== VERSION) return undefined
  const [receiver, sender] = readProcesses(bytes.subarray(1, SECRET_START))
  return { receiver, sender, secret: new Uint8Array(bytes.subarray(SECRET_START, OFFER_BYTES)) }
}

export function writeGreeting({ isAccepted, processes }: Greeting): Uint8Array {
  const { length } = processes
  return Uint8Array.of(isAccepted ? ACCEPTED : RETRY, length >> 8, length, ...writeProcesses(processes))
}

/** Reads the greeting at the start of the bytes, which must not be empty. */
export function readGreeting(bytes: Uint8Array): (Greeting & { length: number }) | 'incomplete' | 'invalid' {
  if (bytes[0] !== ACCEPTED && bytes[0] !== RETRY) return 'invalid'
  if (bytes.length < GREETING_HEADER_BYTES) return 'incomplete'
  const count = (bytes[1] << 8) | bytes[2]
  if (count > MAX_PROCESSES) return 'invalid'
  const length = GREETING_HEADER_BYTES + 4 * count
  if (bytes.length < length) return 'incomplete'
  const processes = readProcesses(bytes.subarray(GREETING_HEADER_BYTES, length))
  return { isAccepted: bytes[0] === ACCEPTED, processes, length }
}

export function writeProcesses(ids: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(4 * ids.length))
  for (const [index, id] of ids.entries()) view.setUint32(4 * index, id)
  return new Uint8Array(view.buffer)
}

export function readProcesses({ buffer, byteOffset, length }: Uint8Array): number[] {
  const view = new DataView(buffer, byteOffset, length)
  return Array.from({ length: Math.min(length >> 2, MAX_PROCESSES) }, (_, index) => view.getUint32(4 * index))
}

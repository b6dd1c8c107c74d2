/**
 * The framing of a message, outermost part first. Each part is optional:
 *
 *     [label] [encryption] [checksum] [compression] [compound] message
 *
 * Streams have neither checksum nor compound.
 */
import { MESSAGE } from '../message-types.ts'
import { type Keyring, SEAL_OVERHEAD, type SealVersion } from './keyring.ts'

/** The framing that a member writes and expects. */
export interface Framing {
  /** Whether messages are compressed. Packets are compressed only if that makes them shorter. */
  compression: boolean
  /** 1 to 255 bytes; empty for none. */
  label: Uint8Array
  /** For a proxy that checks and strips labels. Messages that still have one are rejected. */
  skipInboundLabelCheck?: boolean
  encryption?: Encryption
}

/** With an empty keyring nothing is encrypted. Keys may be added while the member runs. */
export interface Encryption {
  keyring: Keyring
  version: SealVersion
  /** Whether messages that no key decrypts are rejected. Otherwise they are read as plaintext. */
  verifyIncoming: boolean
  /** Whether sent messages are encrypted. */
  verifyOutgoing: boolean
}

/**
 * Limits for decoding received bytes. The actors and `folkmoot/wire` share them, so that a decoded
 * packet shows what a member would see.
 */
export const DECODE_LIMITS = {
  /** The nesting depth of compounds, compression and relays. */
  depth: 8,
  /** Decompressed bytes of all parts of a packet. No valid message is larger than a datagram. */
  expandedPacket: 65_536,
  /** Decompressed bytes of a stream message. */
  expandedStream: 40 * 1024 * 1024,
  /**
   * The announced length of an encrypted or compressed message, a user message, or Serf's part of a
   * push/pull on a stream.
   */
  announced: 20 * 1024 * 1024,
  /** Members in a push/pull. */
  members: 1 << 20,
} as const

/** The overhead of a compound in bytes, and its maximum parts: Serf 0.8 misreads 128 or more. */
export const COMPOUND = { overhead: 2, perPart: 2, maxParts: 127 } as const

/** Type byte and checksum. */
export const CRC_BYTES = 5
/** Type byte and length in front of a label. */
export const LABEL_OVERHEAD_BYTES = 2

/** The encryption of outgoing messages; undefined if they are sent as plaintext. */
export function outgoingEncryption({ encryption }: Framing): Encryption | undefined {
  return encryption?.verifyOutgoing && encryption.keyring.size > 0 ? encryption : undefined
}

/** The keyring that decrypts received messages; undefined without keys. */
export function incomingEncryption({ encryption }: Framing): Encryption | undefined {
  return encryption !== undefined && encryption.keyring.size > 0 ? encryption : undefined
}

/** Bytes of the label header; 0 without a label. */
export function labelBytes({ label }: Framing): number {
  return label.length > 0 ? LABEL_OVERHEAD_BYTES + label.length : 0
}

/** Writes the label header at the start of `bytes`, if there is a label. */
export function writeLabel(bytes: Uint8Array, { label }: Framing): void {
  if (label.length === 0) return
  bytes[0] = MESSAGE.label
  bytes[1] = label.length
  bytes.set(label, LABEL_OVERHEAD_BYTES)
}

/** The largest message that fits into a packet alone, after label, encryption and checksum. */
export function maxMessageBytes(udpBufferSize: number, framing: Framing): number {
  const encryption = outgoingEncryption(framing)
  const overhead = encryption === undefined ? 0 : SEAL_OVERHEAD[encryption.version]
  return udpBufferSize - CRC_BYTES - labelBytes(framing) - overhead
}

/** The bytes available for the parts of a compound. Each part needs `COMPOUND.perPart` extra. */
export function compoundRoom(udpBufferSize: number, framing: Framing): number {
  return maxMessageBytes(udpBufferSize, framing) - COMPOUND.overhead
}

/** Whether a packet carries a checksum. */
export type Checksum = 'crc' | 'plain'

/** The first memberlist protocol version that supports checksums. */
const MIN_CRC_PROTOCOL = 5

/** Whether packets to a member get a checksum, given its highest memberlist protocol version. */
export function checksumFor(protocolMax: number): Checksum {
  return protocolMax >= MIN_CRC_PROTOCOL ? 'crc' : 'plain'
}

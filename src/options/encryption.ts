/**
 * The options for keys and labels, and the resulting framing. An error about a key names its index
 * and size, never the key itself.
 */
import { InvalidOption } from '../errors/errors.ts'
import { COMPOUND, CRC_BYTES, type Framing, labelBytes } from '../wire/framing/framing.ts'
import { type FillRandom, Keyring, MAX_KEYS, SEAL_OVERHEAD } from '../wire/framing/keyring.ts'
import { writeAlive } from '../wire/messages/claim.ts'
import { Writer } from '../wire/msgpack/writer.ts'
import { MAX_TAGS_BYTES } from '../wire/tags.ts'
import { kindOf, validateKey } from './key.ts'

/** Settings of the framing: label, encryption and compression. */
export interface FramingSettings {
  compression: boolean
  /** Keys of 16, 24 or 32 bytes, the primary key first. Without keys, nothing is encrypted. */
  encryptionKeys: Uint8Array[]
  verifyIncoming: boolean
  verifyOutgoing: boolean
  label: string
  skipInboundLabelCheck: boolean
}

const MAX_LABEL_BYTES = 255
/** A packet must at least hold a probe between members with the longest names. */
const MIN_PAYLOAD_BYTES = 400

/**
 * The framing of a member. The detector and the gossip actor each have a keyring, and the
 * same mail changes both.
 */
export function framingOf(settings: FramingSettings, fill: FillRandom): Required<Framing> {
  return {
    compression: settings.compression,
    label: new TextEncoder().encode(settings.label),
    skipInboundLabelCheck: settings.skipInboundLabelCheck,
    encryption: {
      keyring: new Keyring(settings.encryptionKeys, fill),
      // Version 0 is for memberlist's protocol 1, which no Serf speaks. It can be read,
      // but is never written.
      version: 1,
      verifyIncoming: settings.verifyIncoming,
      verifyOutgoing: settings.verifyOutgoing,
    },
  }
}

/** Settings that limit the size of messages. */
export interface PacketSettings {
  udpBufferSize: number
  label: string
  nodeName: string
}

/**
 * The largest message that fits into a packet alone. Encryption always counts, since keys can be
 * set at run time.
 */
export function maxDirectMessageBytes({ udpBufferSize, label }: PacketSettings): number {
  const framing = { compression: false, label: new TextEncoder().encode(label) }
  return udpBufferSize - labelBytes(framing) - SEAL_OVERHEAD[1] - CRC_BYTES
}

/**
 * The size limit for this node's encoded tags: memberlist's, or less if its alive message would not
 * fit into a packet.
 */
export function maxTagsBytes(settings: PacketSettings): number {
  return Math.min(MAX_TAGS_BYTES, roomForTags(settings))
}

/**
 * Refuses packets that are too small for probes, or for an alive message with this many
 * bytes of tags.
 */
export function validatePacketSize(settings: PacketSettings, tags: number): void {
  const missing = Math.max(MIN_PAYLOAD_BYTES - maxDirectMessageBytes(settings), tags - roomForTags(settings))
  if (missing <= 0) return
  const { udpBufferSize } = settings
  const bound = `at least ${udpBufferSize + missing}: a packet must hold probes, and the name and tags of this member, including label and encryption`
  throw new InvalidOption('udpBufferSize', udpBufferSize, bound)
}

/** Bytes for tags in an alive message of this node, in a packet with other messages. */
function roomForTags(settings: PacketSettings): number {
  const writer = new Writer()
  writeAlive(writer, {
    incarnation: 2 ** 32 - 1,
    name: new TextEncoder().encode(settings.nodeName),
    address: new Uint8Array(16),
    port: 65_535,
    meta: new Uint8Array(MAX_TAGS_BYTES),
    versions: new Uint8Array(6),
  })
  const alone = writer.view().length - MAX_TAGS_BYTES
  return maxDirectMessageBytes(settings) - COMPOUND.overhead - COMPOUND.perPart - alone
}

/**
 * Checks keys given as an option or in a call, in base64 or as bytes. `option` is the
 * name in the error.
 */
export function validateKeys(option: string, keys: unknown): Uint8Array[] {
  if (!Array.isArray(keys) || keys.length > MAX_KEYS) {
    throw new InvalidOption(option, kindOf(keys), `a list of at most ${MAX_KEYS} keys`)
  }
  return keys.map((key, i) => validateKey(`${option}[${i}]`, key))
}

/** The environment variable with the default of `encryptionKeys`. */
export const KEY_VARIABLE = 'FOLKMOOT_KEY'

/** Checks the comma-separated keys of that variable. A template such as `$NEW,$OLD` can leave an empty entry. */
export function validateKeyVariable(value: string): Uint8Array[] {
  const entries = value.split(',').filter((entry) => entry.trim() !== '')
  return validateKeys(KEY_VARIABLE, entries)
}

/** A key in base64. */
export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
}

export function validateLabel(label: unknown): string {
  const bytes = typeof label === 'string' ? new TextEncoder().encode(label).length : -1
  if (typeof label === 'string' && bytes <= MAX_LABEL_BYTES) return label
  throw new InvalidOption('label', label, `a string of at most ${MAX_LABEL_BYTES} bytes`)
}

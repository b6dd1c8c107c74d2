/** Recordings of encrypted packets: how to decrypt them, and how to create the same bytes again. */
import assert from 'node:assert/strict'
import type { Framing } from '../../src/wire/framing/framing.ts'
import {
  type FillRandom,
  Keyring,
  SEAL_HEADER_BYTES,
  type SealVersion,
  sealedLength,
} from '../../src/wire/framing/keyring.ts'
import type { StreamSide } from '../../src/wire/framing/stream-reader.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { utf8 } from './text.ts'
import { fromHex, type MemberlistVector } from './vectors.ts'

export interface Unsealed {
  /** The bytes inside label and encryption, or all bytes of a plain recording. */
  plain: Uint8Array
  /** The description of `plain` in the recording. */
  decoded: unknown
  /** Creates the recorded bytes from the plain ones. */
  again(plain: Uint8Array): Uint8Array
}

/** A random generator that always returns this nonce. */
export function always(nonce: Uint8Array): FillRandom {
  return (bytes) => {
    for (let at = 0; at < bytes.length; at += nonce.length) bytes.set(nonce, at)
  }
}

/** The framing of a recording, which always uses the recorded nonce. */
export function framingOf(vector: MemberlistVector, compression: boolean): Framing {
  const label = utf8(vector.label ?? '')
  if (vector.key === undefined) return { compression, label }
  const { nonce, version } = encryptionOf(vector)
  const keyring = new Keyring([fromHex(vector.key.hex)], always(nonce))
  return { compression, label, encryption: { keyring, version, verifyIncoming: true, verifyOutgoing: true } }
}

/** The side of the stream that a recording shows. */
export function sideOf({ name }: MemberlistVector): StreamSide {
  return /reply|ack|errresp/.test(name) ? 'reply' : 'opener'
}

export function unsealed(vector: MemberlistVector): Unsealed {
  const bytes = fromHex(vector.hex)
  if (vector.key === undefined) {
    return { plain: bytes, decoded: vector.decoded, again: (plain) => plain }
  }
  const { version, extra, inner, nonce } = encryptionOf(vector)
  const label = bytes[0] === MESSAGE.label ? 2 + bytes[1] : 0
  const head = label + (vector.transport === 'tcp' ? 5 : 0)
  const keyring = new Keyring([fromHex(vector.key.hex)], always(nonce))
  const plain = keyring.open(bytes.subarray(head), extra)
  assert.ok(plain, `${vector.name} opens`)
  const again = (inside: Uint8Array) => {
    const sealed = new Uint8Array(head + sealedLength(inside.length, version))
    sealed.set(bytes.subarray(0, head))
    sealed.set(inside, head + SEAL_HEADER_BYTES)
    keyring.seal(sealed, head, inside.length, version, extra)
    return sealed
  }
  return { plain, decoded: inner, again }
}

interface Encryption {
  version: SealVersion
  nonce: Uint8Array
  extra: Uint8Array
  inner: unknown
}

/** The description of the encryption in a recording, which may be inside a label. */
function encryptionOf({ name, decoded }: MemberlistVector): Encryption {
  const layer = decoded.layer === 'label' ? recordOf(decoded.inner) : decoded
  assert.equal(layer.layer, 'encryption', name)
  const { version, nonce, aad, inner } = layer
  return {
    version: version === 0 ? 0 : 1,
    nonce: fromHex(String(nonce)),
    extra: fromHex(String(recordOf(aad).hex)),
    inner,
  }
}

function recordOf(value: unknown): Record<string, unknown> {
  return Object.fromEntries(Object.entries(value ?? {}))
}

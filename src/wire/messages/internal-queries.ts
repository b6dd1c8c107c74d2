/**
 * Serf's internal queries: the requests and responses of `_serf_install-key` and its siblings, and
 * the response of `_serf_conflict`. They are rare, so they use the table codec. Readers return
 * undefined for malformed input.
 */
import { SERF } from '../message-types.ts'
import { Malformed, Reader } from '../msgpack/reader.ts'
import { decodeTags } from '../tags.ts'
import { SERF_MESSAGES } from './fields.ts'
import { type Body, decodeBody, encodeBody, written } from './table-codec.ts'

export const KEY_QUERIES = {
  install: '_serf_install-key',
  use: '_serf_use-key',
  remove: '_serf_remove-key',
  list: '_serf_list-keys',
} as const
export type KeyChange = 'install' | 'use' | 'remove'

export function isKeyQuery(name: string): boolean {
  return Object.values<string>(KEY_QUERIES).includes(name)
}

/** Why a member with keys neither starts a key query nor lists its keys. */
export const NOT_ENCRYPTING =
  'verifyOutgoing is off, so keys would be sent unencrypted: turn it on first, or change the keys with keys.setLocal()'

/** The remark in a member's list of keys while `verifyIncoming` is off. */
export const ACCEPTS_PLAINTEXT = 'verifyIncoming is off'

/** The response of a member about its keys, which are in base64. */
export interface KeyResponse {
  isDone: boolean
  message: string
  keys: readonly string[]
  primaryKey: string
}

/** A member in the response to a conflict query. */
export interface MemberFields {
  address: Uint8Array
  port: number
  name: Uint8Array
  status: number
  /** Minimum, maximum and current version: of memberlist's protocol, then of Serf's. */
  versions: Uint8Array
  meta: Uint8Array
}

/** Values per message: more than the largest keyring has keys. */
const MAX_VALUES = 4_096

export function writeKeyRequest(key: Uint8Array): Uint8Array {
  return write('keyRequest', { Key: key })
}

/** The key of a request; empty for requests without one. */
export function readKeyRequest(payload: Uint8Array): Uint8Array | undefined {
  const body = read('keyRequest', payload)
  if (body === undefined) return undefined
  const Key = body?.Key ?? new Uint8Array(0)
  return Key instanceof Uint8Array ? Key.slice() : undefined
}

export function writeKeyResponse({ isDone, message, keys, primaryKey }: KeyResponse): Uint8Array {
  const Keys = keys.length === 0 ? null : [...keys]
  return write('keyResponse', { Keys, Message: message, PrimaryKey: primaryKey, Result: isDone })
}

export function readKeyResponse(payload: Uint8Array): KeyResponse | undefined {
  const body = read('keyResponse', payload)
  if (body === undefined) return undefined
  const { Keys, Message, PrimaryKey, Result } = body ?? {}
  const keys = Array.isArray(Keys) ? Keys.filter((key) => typeof key === 'string') : []
  const text = (value: unknown) => (typeof value === 'string' ? value : '')
  return { isDone: Result === true, message: text(Message), keys, primaryKey: text(PrimaryKey) }
}

/** The response about a member; nil stands for a member that is not known. */
export function writeConflictResponse(member: MemberFields | undefined): Uint8Array {
  if (member === undefined) return write('conflictResponse', null)
  const { address, port, name, status, versions, meta } = member
  return write('conflictResponse', {
    Addr: address,
    DelegateCur: versions[5],
    DelegateMax: versions[4],
    DelegateMin: versions[3],
    Name: name,
    Port: port,
    ProtocolCur: versions[2],
    ProtocolMax: versions[1],
    ProtocolMin: versions[0],
    Status: status,
    Tags: new Map(Object.entries(decodeTags(meta))),
  })
}

/** The address that another member has for a name; null if it does not know the name. */
export function readConflictResponse(
  payload: Uint8Array,
): { address: Uint8Array; port: number } | null | undefined {
  if (payload.length < 2) return undefined
  const body = read('conflictResponse', payload)
  if (body === undefined || body === null) return body
  const { Addr, Port } = body
  return {
    address: Addr instanceof Uint8Array ? Addr : new Uint8Array(0),
    port: typeof Port === 'number' ? Port : 0,
  }
}

type InternalMessage = 'keyRequest' | 'keyResponse' | 'conflictResponse'

function write(name: InternalMessage, body: Body | null): Uint8Array {
  return written((writer) => {
    writer.byte(SERF[name])
    encodeBody(SERF_MESSAGES[name], body, writer)
  })
}

/** Null if the record is nil, which Go reads as a record without fields. */
function read(name: InternalMessage, payload: Uint8Array): Body | null | undefined {
  if (payload[0] !== SERF[name]) return undefined
  try {
    const reader = new Reader().reset(payload, 1)
    return decodeBody(SERF_MESSAGES[name], reader, { values: MAX_VALUES, payloads: 'bytes' })
  } catch (error) {
    if (error instanceof Malformed) return undefined
    throw error
  }
}

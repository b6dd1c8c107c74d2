/**
 * Recognizes the messages that contain an encryption key: the queries that install, use or remove
 * one, the responses that list keys, and relays of these. Push/pulls and links carry none of them.
 */
import { textOf } from '../../util/bytes.ts'
import { type Framing, outgoingEncryption } from '../framing/framing.ts'
import { SERF } from '../message-types.ts'
import { isKeyQuery, readKeyRequest, readKeyResponse } from './internal-queries.ts'
import { QueryCursor, RelayCursor, ResponseCursor, readQuery, readRelay, readResponse } from './queries.ts'

/** Whether sending a message would reveal a key. It begins with memberlist's type byte, and then Serf's. */
export function exposesKey(message: Uint8Array, framing: Framing): boolean {
  if (outgoingEncryption(framing) !== undefined) return false
  let at = 1
  if (message[at] === SERF.relay) {
    const relay = new RelayCursor()
    if (readRelay(relay, message, at + 1, message.length)) at = relay.innerStart
  }
  if (message[at] === SERF.query) return isQueryWithKey(message, at + 1)
  return message[at] === SERF.queryResponse && isResponseWithKey(message, at + 1)
}

function isQueryWithKey(message: Uint8Array, start: number): boolean {
  const query = new QueryCursor()
  if (!readQuery(query, message, start, message.length)) return false
  const key = readKeyRequest(message.subarray(query.payloadStart, query.payloadEnd))
  if (key === undefined || key.length === 0) return false
  return isKeyQuery(textOf(message.subarray(query.nameStart, query.nameEnd)))
}

function isResponseWithKey(message: Uint8Array, start: number): boolean {
  const response = new ResponseCursor()
  if (!readResponse(response, message, start, message.length)) return false
  const list = readKeyResponse(message.subarray(response.payloadStart, response.payloadEnd))
  return list !== undefined && list.keys.length > 0
}

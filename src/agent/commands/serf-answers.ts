/** Members and errors in the form of Serf's agent, which scripts compare. */

import { isFolkmootError } from '../../errors/errors.ts'
import { addressBytes, type Member } from '../../mail/member.ts'
import type { RpcMember } from '../rpc/records.ts'

export function rpcMember(member: Member): RpcMember {
  return {
    name: member.name,
    addr: addressBytes(member),
    port: member.port,
    tags: { ...member.tags },
    status: member.status,
    protocolMin: member.protocol.min,
    protocolMax: member.protocol.max,
    protocolCur: member.protocol.current,
    delegateMin: member.delegate.min,
    delegateMax: member.delegate.max,
    delegateCur: member.delegate.current,
  }
}

/** Replaces the message of an error by the one of Serf's agent. */
export function withSerfMessage(error: unknown, messages: Readonly<Record<string, string>>): Error {
  if (isFolkmootError(error) && Object.hasOwn(messages, error.code))
    return new Error(messages[error.code], { cause: error })
  return error instanceof Error ? error : new Error(String(error))
}

export function limitOf(error: unknown): number {
  return typeof error === 'object' && error !== null && 'limit' in error ? Number(error.limit) : 0
}

/** Waits for a change of tags, and rejects with the messages of Serf's agent. */
export async function withSerfTagErrors(change: Promise<void>): Promise<void> {
  try {
    await change
  } catch (error) {
    throw withSerfMessage(error, {
      ERR_TAGS_TOO_LARGE: `Encoded length of tags exceeds limit of ${limitOf(error)} bytes`,
      ERR_BROADCAST_TIMEOUT: 'timeout waiting for update broadcast',
    })
  }
}

/** Sends a response to a query. Serf's messages mention a key query for all queries. */
export async function respond(answer: () => Promise<void>): Promise<void> {
  try {
    await answer()
  } catch (error) {
    const prefix = 'failed to respond to key query: '
    throw withSerfMessage(error, {
      ERR_QUERY_ANSWERED: `${prefix}response already sent`,
      ERR_QUERY_EXPIRED: `${prefix}response is past the deadline`,
      ERR_RESPONSE_TOO_LARGE: `${prefix}response exceeds limit of ${limitOf(error)} bytes`,
      ERR_RELAY_TOO_LARGE: `${prefix}relayed response exceeds limit of ${limitOf(error)} bytes`,
    })
  }
}

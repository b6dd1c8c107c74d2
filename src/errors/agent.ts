/** Errors of `folkmoot/client`. They arise on the application's own thread. None shows a token. */
import { printableLine } from '../util/printable.ts'
import { FolkmootError } from './errors.ts'
import { type KeyResult, unprinted } from './keys.ts'

/**
 * The agent is unreachable, closed the connection, timed out, or speaks another protocol. A call
 * that was sent may have taken effect.
 */
export class AgentUnavailable extends FolkmootError {
  static override readonly name: string = 'AgentUnavailable'
  /** The address of the agent, as it was given. */
  readonly address: string

  constructor(call: string, address: string, reason: string, cause?: unknown) {
    super(
      'ERR_AGENT_UNAVAILABLE',
      `${call}: the agent at ${address} is unavailable: ${printableLine(reason)}`,
      { cause },
    )
    this.address = address
  }
}

/** Agent errors that correspond to an error of a Cluster, with its code. */
const CODES: readonly (readonly [reason: RegExp, code: string])[] = [
  [/user event exceeds/, 'ERR_EVENT_TOO_LARGE'],
  [/^query exceeds/, 'ERR_QUERY_TOO_LARGE'],
  [/length of tags exceeds/, 'ERR_TAGS_TOO_LARGE'],
  [/relayed response exceeds/, 'ERR_RELAY_TOO_LARGE'],
  [/response exceeds/, 'ERR_RESPONSE_TOO_LARGE'],
  [/response already sent/, 'ERR_QUERY_ANSWERED'],
  [/response is past the deadline|No pending queries/, 'ERR_QUERY_EXPIRED'],
  [/(timed out|timeout) .*(broadcast|removal)/, 'ERR_BROADCAST_TIMEOUT'],
  [/Feature not supported/, 'ERR_FEATURE_NOT_SUPPORTED'],
  [/after Leave or Shutdown/, 'ERR_CLUSTER_LEFT'],
  [/a pattern that RE2 does not read/, 'ERR_INVALID_ARGUMENT'],
  // Since memberlist 0.5.4, errors begin with a small letter.
  [/[Ff]ailed to (join|resolve) /, 'ERR_JOIN_FAILED'],
]

/**
 * The agent rejected a request or the token. `code` is the one that a Cluster would use, such as
 * ERR_EVENT_TOO_LARGE, or otherwise ERR_AGENT_REFUSED.
 */
export class AgentRefused extends FolkmootError {
  static override readonly name: string = 'AgentRefused'
  declare readonly code: string
  /** The reason, in the words of the agent. */
  readonly detail: string

  constructor(call: string, detail: string) {
    super('ERR_AGENT_REFUSED', `${call}: the agent rejected it: ${printableLine(detail)}`)
    this.detail = detail
    const known = CODES.find(([reason]) => reason.test(detail))
    if (known !== undefined) this.code = known[1]
  }
}

/**
 * The client was closed by `shutdown()`. A call made afterwards did nothing. A call that was in
 * progress may or may not have taken effect.
 */
export class ClientClosed extends FolkmootError {
  static override readonly name: string = 'ClientClosed'

  constructor(call: string) {
    super('ERR_CLIENT_CLOSED', `${call}: the client was closed`)
  }
}

/** What an agent tells about an operation on the keys of all members. */
export type AgentKeyResult = Omit<KeyResult, 'primaryKeys' | 'silent'>

/**
 * Not every member confirmed an operation on the keys, as `KeyOperationFailed` of a Cluster. The
 * members that confirmed it have done it.
 */
export class KeysUnconfirmed extends FolkmootError {
  static override readonly name: string = 'KeysUnconfirmed'
  readonly operation: 'install' | 'use' | 'remove' | 'list'
  declare readonly result: AgentKeyResult

  /** `detail`: the reason, in the words of the agent. */
  constructor(operation: KeysUnconfirmed['operation'], detail: string, result: AgentKeyResult) {
    super('ERR_KEY_OPERATION_FAILED', `keys.${operation}: ${printableLine(detail)}`)
    this.operation = operation
    unprinted(this, 'result', result)
  }
}

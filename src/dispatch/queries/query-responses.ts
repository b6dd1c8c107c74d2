/**
 * Sends this node's acks and responses to the origin of a query: directly, and through relays if
 * the query requests it (Serf's `relayResponse`). A response that is lost on one path can then
 * arrive on another.
 */
import type { EventReader } from '../../mail/event-records.ts'
import { STATUS } from '../../mail/event-records.ts'
import type { QueryOrigin } from '../../mail/query-records.ts'
import { maxDirectMessageBytes } from '../../options/encryption.ts'
import { isEqual } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import { QUERY_FLAG, writeRelay, writeResponse } from '../../wire/messages/queries.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { DispatchContext } from '../context.ts'

/**
 * The outcome of a response. Sizes are those of Serf's message, without the type byte of
 * memberlist.
 */
export type ResponseOutcome =
  | { how: 'sent' }
  /** Not sent. */
  | { how: 'too-large'; bytes: number }
  /** Not sent: the origin has no name, and the option `requireNodeNames` is set. */
  | { how: 'nameless' }
  /** Sent directly only: with the relay header it is too large. */
  | { how: 'relay-too-large'; bytes: number }

const MIN_RELAY_PROTOCOL = 5

export class QueryResponses {
  readonly #context: DispatchContext
  /** The maximum size of a response in bytes. */
  readonly #sizeLimit: number
  readonly #writer = new Writer()

  constructor(context: DispatchContext) {
    const { settings } = context
    this.#context = context
    // A response must fit into a packet, which also has the type byte of memberlist.
    this.#sizeLimit = Math.min(settings.queryResponseSizeLimit, maxDirectMessageBytes(settings) - 1)
  }

  sendAck(to: QueryOrigin): void {
    const { counters } = this.#context
    const { how } = this.#send(to, QUERY_FLAG.ack, null)
    if (how === 'nameless') counters.add('drop.nameless')
    else if (how !== 'sent') counters.add('drop.query-ack-size')
  }

  send(to: QueryOrigin, payload: Uint8Array): ResponseOutcome {
    return this.#send(to, 0, payload)
  }

  /** Whether a response with this payload is within the limit. */
  fits(to: QueryOrigin, payload: Uint8Array): boolean {
    return this.#write(to, 0, payload).length - 1 <= this.#sizeLimit
  }

  #send(to: QueryOrigin, flags: number, payload: Uint8Array | null): ResponseOutcome {
    const { settings, environment } = this.#context
    const { gossip } = environment
    if (settings.requireNodeNames && to.source.length === 0) return { how: 'nameless' }
    const message = this.#write(to, flags, payload)
    const bytes = message.length - 1
    if (bytes > this.#sizeLimit) return { how: 'too-large', bytes }
    const relayed = this.#writeRelay(to, message)
    gossip.send({ type: 'send-direct', ip: formatIp(to.address), port: to.port, bytes: message })
    if (relayed === undefined) return { how: 'sent' }
    if (relayed.length - 1 > this.#sizeLimit) return { how: 'relay-too-large', bytes: relayed.length - 1 }
    for (const { address, port } of this.#chooseRelays(to.relayFactor)) {
      gossip.send({ type: 'send-direct', ip: formatIp(address), port, bytes: relayed.slice() })
    }
    return { how: 'sent' }
  }

  #write(to: QueryOrigin, flags: number, payload: Uint8Array | null): Uint8Array {
    this.#writer.reset().byte(MESSAGE.user)
    const { lamportTime, id } = to
    writeResponse(this.#writer, { lamportTime, id, flags, from: this.#context.ownName, payload })
    return this.#writer.copy()
  }

  /**
   * The message for the relays. Undefined if the query requests none, or there are too few members.
   */
  #writeRelay(to: QueryOrigin, message: Uint8Array): Uint8Array | undefined {
    const { relayFactor, address, port, source } = to
    if (relayFactor === 0 || this.#context.members.size < relayFactor + 1) return undefined
    this.#writer.reset().byte(MESSAGE.user)
    writeRelay(this.#writer, { address, port, name: source, inner: message.subarray(1) })
    return this.#writer.copy()
  }

  /**
   * Picks live members that can relay, other than this node. As in Serf, the origin may be one of
   * them.
   */
  #chooseRelays(count: number): EventReader[] {
    const { members, environment, ownName } = this.#context
    return members.choose(
      count,
      environment.random,
      ({ status, versions, name }) =>
        status === STATUS.alive && versions[1] >= MIN_RELAY_PROTOCOL && !isEqual(name, ownName),
    )
  }
}

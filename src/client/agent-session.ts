/**
 * One connection to an agent: its requests in the terms of a `Cluster`. Nothing else of the
 * client knows the protocol.
 */

import { RpcClient, RpcClosed, type RpcConnection } from '../agent/rpc/client.ts'
import { RpcError } from '../agent/rpc/errors.ts'
import { RpcMalformed } from '../agent/rpc/reader.ts'
import {
  KEYS,
  RPC_VERSION,
  type RpcKeys,
  type RpcMember,
  type StreamRecord,
  type U64,
} from '../agent/rpc/records.ts'
import { type AgentKeyResult, AgentRefused, AgentUnavailable, KeysUnconfirmed } from '../errors/agent.ts'
import { type FolkmootError, isFolkmootError } from '../errors/errors.ts'
import type { QueryAnswer, QueryRequest } from '../mail/commands.ts'
import type { NetworkCoordinate } from '../mail/network-types.ts'
import { messageOf } from '../util/error-text.ts'
import { NS_PER_MS } from '../util/time.ts'

type KeyOperation = KeysUnconfirmed['operation']

/** An agent's statistics. Integers are numbers, as in the statistics of a Cluster. */
export interface AgentStats {
  /** The values of `serf info`, under Serf's names. */
  readonly serf: Readonly<Record<string, number | string>>
  readonly agent: Readonly<Record<string, string>>
  readonly runtime: Readonly<Record<string, string>>
  /** Of the agent's member. */
  readonly tags: Readonly<Record<string, string>>
}

/** Patterns in RE2's syntax for whole values. */
export interface MemberPatterns {
  name?: string | undefined
  status?: string | undefined
  tags?: Readonly<Record<string, string>> | undefined
}

/** The reports about a query. */
export interface QuerySink {
  answered(answer: QueryAnswer): void
  acknowledged(from: string): void
  /** Its time is up. */
  ended(): void
}

/** The caller has the socket, and passes on its bytes and its end. */
export class AgentSession {
  readonly #rpc: RpcClient
  #hasEnded = false
  /** When data last arrived from the agent. */
  lastSeenAt = 0

  constructor({ write, close }: RpcConnection) {
    this.#rpc = new RpcClient({
      write,
      close: () => {
        this.#hasEnded = true
        close()
      },
    })
  }

  /** `now`: milliseconds of the wall clock. */
  onData(bytes: Uint8Array, now: number): void {
    this.lastSeenAt = now
    this.#rpc.onData(bytes)
  }

  /** The connection has closed. All in-flight calls reject. */
  onEnded(cause?: unknown): void {
    this.#hasEnded = true
    this.#rpc.onEnded(cause)
  }

  /** The reason of the end. */
  async endReason(): Promise<unknown> {
    return this.#rpc.call('stats').then(
      () => undefined,
      (error: unknown) => error,
    )
  }

  close(): void {
    this.#rpc.close()
  }

  async greet(token: string): Promise<void> {
    await this.#rpc.call('handshake', RPC_VERSION)
    if (token !== '') await this.#rpc.call('auth', token)
  }

  /** Passes on all events from now on. */
  async subscribe(take: (record: StreamRecord) => void): Promise<void> {
    const { pushed } = await this.#rpc.stream('*')
    void forEachItem(pushed, take)
  }

  /** The agent's log from a level on, beginning with the last lines. */
  async monitor(level: string): Promise<AsyncIterableIterator<string>> {
    const { pushed } = await this.#rpc.monitor(level)
    return pushed
  }

  members(): Promise<RpcMember[]> {
    return this.#rpc.call('members')
  }

  matching({ name = '', status = '', tags = {} }: MemberPatterns): Promise<RpcMember[]> {
    return this.#rpc.call('members-filtered', { name, status, tags: { ...tags } })
  }

  async stats(): Promise<AgentStats> {
    const { serf = {}, agent = {}, runtime = {}, tags = {} } = await this.#rpc.call('stats')
    const values = Object.entries(serf).map(([name, text]) => [
      name,
      /^-?\d{1,15}$/.test(text) ? Number(text) : text,
    ])
    return {
      serf: Object.fromEntries(values),
      agent: { ...agent },
      runtime: { ...runtime },
      tags: { ...tags },
    }
  }

  userEvent(name: string, payload: Uint8Array | null, coalesce: boolean): Promise<void> {
    return this.#rpc.call('event', { name, payload, coalesce })
  }

  /** Resolves when the query was sent. */
  async query({ nodes, tags, timeout, ...request }: QueryRequest, taker: QuerySink): Promise<void> {
    const { pushed } = await this.#rpc.query({
      ...request,
      filterNodes: nodes.length === 0 ? null : [...nodes],
      filterTags: { ...tags },
      timeout: Math.round(timeout * NS_PER_MS),
    })
    const take = ({ type, from, payload }: { type: string; from: string; payload: Uint8Array | null }) => {
      if (type === 'ack') taker.acknowledged(from)
      else if (type === 'response') taker.answered({ from, payload: payload ?? new Uint8Array(0) })
    }
    void forEachItem(pushed, take).then(() => {
      if (!this.#hasEnded) taker.ended()
    })
  }

  respond(id: U64, payload: Uint8Array): Promise<void> {
    return this.#rpc.call('respond', { id, payload })
  }

  async coordinate(name: string): Promise<NetworkCoordinate | undefined> {
    const found = await this.#rpc.call('get-coordinate', name)
    if (found === undefined) return undefined
    const { vec, error, adjustment, height } = found
    return { vector: vec ?? [], error, adjustment, height }
  }

  /** Resolves with the number of seeds that were reached. */
  join(seeds: readonly string[], replay: boolean): Promise<number> {
    return this.#rpc.call('join', { existing: [...seeds], replay })
  }

  async setTags(tags: Readonly<Record<string, string>>): Promise<void> {
    const { tags: known } = await this.stats()
    const deleteTags = Object.keys(known).filter((name) => !Object.hasOwn(tags, name))
    await this.#rpc.call('tags', { tags: { ...tags }, deleteTags })
  }

  forceLeave(node: string, prune: boolean): Promise<void> {
    return this.#rpc.call('force-leave', { node, prune })
  }

  /** The agent leaves the cluster and exits. */
  leave(): Promise<void> {
    return this.#rpc.call('leave')
  }

  /** `key`: in base64. */
  changeKey(operation: 'install' | 'use' | 'remove', key: string): Promise<AgentKeyResult> {
    return keysOf(operation, this.#rpc.call(`${operation}-key`, key))
  }

  listKeys(): Promise<AgentKeyResult> {
    return keysOf('list', this.#rpc.call('list-keys'))
  }
}

async function keysOf(operation: KeyOperation, answer: Promise<RpcKeys>): Promise<AgentKeyResult> {
  try {
    return keyResult(await answer)
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    throw new KeysUnconfirmed(operation, error.message, keyResult(KEYS.read(error.body)))
  }
}

/** The error that a call of the application rejects with. */
export function errorOf(call: string, address: string, error: unknown): FolkmootError {
  if (isFolkmootError(error)) return error
  if (error instanceof RpcError)
    return new AgentRefused(call, error.message.replace(/\s+(\* )?/g, ' ').trim())
  const { cause } = error instanceof RpcClosed ? error : { cause: error }
  const reason =
    cause === undefined
      ? 'it has ended the connection'
      : cause instanceof RpcMalformed
        ? `it does not speak the protocol of agents: ${cause.message}`
        : messageOf(cause)
  return new AgentUnavailable(call, address, reason, cause)
}

async function forEachItem<Item>(items: AsyncIterable<Item>, take: (item: Item) => void): Promise<void> {
  for await (const item of items) take(item)
}

function keyResult({ numNodes, numResp, numErr, messages, keys }: RpcKeys): AgentKeyResult {
  return {
    numNodes,
    numResponses: numResp,
    numErrors: numErr,
    messages: { ...messages },
    keys: Object.fromEntries(keys ?? []),
  }
}

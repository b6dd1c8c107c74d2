/** `folkmoot/socket.io`: a Socket.IO adapter that needs no broker. */

import { type Adapter, type ClusterMessage, type ClusterResponse, MessageType } from 'socket.io-adapter'
import type { Cluster } from '../cluster/cluster.ts'
import { assertCluster } from '../cluster/internals.ts'
import { InvalidArgument } from '../errors/errors.ts'
import { assertKnownOptions } from '../options/checks.ts'
import { type AdapterContext, type Namespace, NamespaceAdapter } from './adapter.ts'
import { emptyResponse, Requests } from './requests.ts'
import { Servers } from './servers.ts'

export interface AdapterOptions {
  /** Servers with the same topic form one Socket.IO cluster. At most 200 bytes. Default `socket.io`. */
  topic?: string | undefined
  /** Tags that every member with a server has. Other members are not contacted. Default none. */
  tags?: Record<string, string> | undefined
  /** How long `fetchSockets()` and `serverSideEmit()` wait for responses, in ms. Default 5,000. */
  requestsTimeout?: number | undefined
}

/** The argument of `io.adapter()`. It serves one Socket.IO server, until `io.close()`. */
export type AdapterFactory = (namespace: Namespace) => Adapter

const MAX_TOPIC_BYTES = 200
const MAX_TIMEOUT_MS = 2 ** 31 - 1

/**
 * Waits for the join, and resolves when the running servers know this one. Clients that connect
 * afterwards miss no broadcast. Rejects with InvalidArgument, and like `waitForJoin()`.
 */
export async function createAdapter(cluster: Cluster, options: AdapterOptions = {}): Promise<AdapterFactory> {
  const { topic, tags, requestsTimeout } = checkOptions(cluster, options)
  await cluster.waitForJoin()

  const adapters = new Map<string, NamespaceAdapter>()
  const servers = new Servers(cluster, topic, tags === undefined ? {} : { tags }, {
    message: (message, text) => {
      if (isResponse(message)) return requests.receive(message)
      const adapter = adapters.get(message.nsp)
      if (adapter !== undefined) return adapter.receive(message, text)
      // A dynamic namespace exists only on the servers that have had a client in it.
      const requestId = 'data' in message && 'requestId' in message.data ? message.data.requestId : undefined
      if (requestId !== undefined) servers.send(message.uid, emptyResponse(servers.ownId, requestId))
    },
    greeted: (id) => requests.onGreeting(id),
    removed: (id) => requests.onServerRemoved(id),
    messagesLost: (event) => {
      for (const adapter of adapters.values()) adapter.emit('messages-lost', event)
    },
  })
  const requests = new Requests(servers)
  const closed = (adapter: NamespaceAdapter): void => {
    const { name } = adapter.nsp
    if (adapters.get(name) !== adapter) return
    adapters.delete(name)
    // The main namespace closes only with its server.
    if (adapters.size === 0) servers.close()
  }
  const context: AdapterContext = { servers, requests, requestsTimeout, closed }
  await servers.open()

  let server: Namespace['server'] | undefined
  // Socket.IO calls this with `new`, which an arrow function does not allow.
  return function createNamespaceAdapter(namespace: Namespace): Adapter {
    server ??= namespace.server
    if (namespace.server !== server) throw new InvalidArgument('createAdapter: call it once for each server')
    if (server._opts.connectionStateRecovery)
      throw new InvalidArgument('createAdapter: connectionStateRecovery is not supported')
    const adapter = new NamespaceAdapter(namespace, context)
    adapters.set(namespace.name, adapter)
    return adapter
  }
}

function checkOptions(cluster: Cluster, options: AdapterOptions) {
  assertCluster('createAdapter', cluster)
  assertKnownOptions('createAdapter', options, ['topic', 'tags', 'requestsTimeout'])
  const { topic = 'socket.io', tags, requestsTimeout = 5_000 } = options
  if (typeof topic !== 'string' || topic === '' || Buffer.byteLength(topic) > MAX_TOPIC_BYTES)
    throw new InvalidArgument(`createAdapter: topic must be a string of 1 to ${MAX_TOPIC_BYTES} bytes`)
  if (typeof requestsTimeout !== 'number' || !(requestsTimeout >= 1 && requestsTimeout <= MAX_TIMEOUT_MS))
    throw new InvalidArgument(`createAdapter: requestsTimeout must be a number from 1 to ${MAX_TIMEOUT_MS}`)
  if (tags !== undefined && cluster.members({ name: cluster.localMember().name, tags }).length === 0)
    throw new InvalidArgument('createAdapter: this member must have the given tags')
  return { topic, tags, requestsTimeout }
}

function isResponse(message: ClusterMessage | ClusterResponse): message is ClusterResponse {
  return (
    message.type === MessageType.FETCH_SOCKETS_RESPONSE ||
    message.type === MessageType.SERVER_SIDE_EMIT_RESPONSE ||
    message.type === MessageType.BROADCAST_CLIENT_COUNT ||
    message.type === MessageType.BROADCAST_ACK
  )
}

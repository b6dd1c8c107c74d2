/** `folkmoot/socket.io`: a Socket.IO adapter that needs no broker. */

import type { Cluster } from '../cluster/cluster.ts'
import { assertCluster, INTERNALS } from '../cluster/internals.ts'
import { InvalidArgument } from '../errors/errors.ts'
import { assertKnownOptions } from '../options/validation.ts'
import { copyOf } from '../util/copy.ts'
import { type FolkmootAdapter, type Namespace, NamespaceAdapter } from './adapter.ts'
import { type LocalServer, TopicEndpoint } from './endpoint.ts'

export type { FolkmootAdapter }

export interface AdapterOptions {
  /** Servers with the same topic form one Socket.IO cluster. At most 200 bytes. Default `socket.io`. */
  topic?: string | undefined
  /** Tags that every member with a server has. Other members are not contacted. Default none. */
  tags?: Record<string, string> | undefined
  /** How long `fetchSockets()` and `serverSideEmit()` wait for responses, in ms. Default 5,000. */
  requestsTimeout?: number | undefined
  /** For a process without clients: it receives no operations, and no server waits for it. Default false. */
  emitOnly?: boolean | undefined
}

/** The argument of `io.adapter()`. It can serve several Socket.IO servers. */
export type AdapterFactory = (namespace: Namespace) => FolkmootAdapter

const MAX_TOPIC_BYTES = 200
const MAX_TIMEOUT_MS = 2 ** 31 - 1

/**
 * The key of a cluster's endpoints, by topic. All copies of the package share them, since the other servers expect one
 * count of operations from each process. An endpoint without servers has no subscriptions, listeners or timers.
 */
const ENDPOINTS = Symbol.for('folkmoot.socketIoEndpoints')

/**
 * Waits for the join, and resolves when the running servers know this one. Clients that connect afterwards miss no
 * broadcast. Rejects with InvalidArgument, and like `waitForJoin()`. With Socket.IO before 4.6, the adapter throws
 * InvalidArgument.
 *
 * `serverSideEmit()`, acknowledgements and `socket.data` carry every JSON value, binary data and dates. The limit on
 * the values in MessagePack applies, except to a broadcast that has neither binary data nor acknowledgements. A
 * `serverSideEmit()` that is too large, too deep or circular is logged, or fails if it has an acknowledgement. If a
 * response has one of these problems, its request fails. The result of `fetchSockets()` has no size limit, but lists a
 * socket that exceeds these limits with an empty `data` or `handshake.auth`.
 *
 * Requests that you make after `io.close()` still reach the other servers until the member has left, and fail
 * afterwards. A broadcast with acknowledgements times out if a server crashes after it has sent the event to its
 * clients. Whenever messages of a member may have been lost, the adapter of each namespace emits `messages-lost` with
 * its name in `source`, also if they are fetched afterwards.
 *
 * Listeners of `serverSideEmit()` run in the async context of `Cluster.create()`, and an acknowledgement callback in
 * that of its call. Besides its `topic`, the adapter uses the topics that start with that name and a slash.
 */
export async function createAdapter(cluster: Cluster, options: AdapterOptions = {}): Promise<AdapterFactory> {
  const { topic, tags, requestsTimeout, emitOnly } = validateOptions(cluster, options)
  await cluster.waitForJoin()

  const endpoint = endpointOf(cluster, topic, tags)
  const newServer = (): LocalServer => ({ role: emitOnly ? 'emitter' : 'process', namespaces: new Map() })
  const servers = new WeakMap<Namespace['server'], LocalServer>()
  let unused: LocalServer | undefined = newServer()
  await endpoint.attach(unused)

  // Socket.IO calls this with `new`, which an arrow function does not allow.
  return function createNamespaceAdapter(namespace: Namespace): FolkmootAdapter {
    const settings = namespace.server._opts
    if (settings === undefined) throw new InvalidArgument('createAdapter: Socket.IO 4.6 or later is required')
    if (settings.connectionStateRecovery) {
      endpoint.warn('connectionStateRecovery is not supported, so clients reconnect as new sessions')
      // Socket.IO would otherwise turn each `socket.emit()` into a broadcast to all servers.
      settings.connectionStateRecovery = undefined
    }
    let server = servers.get(namespace.server)
    if (server === undefined) {
      server = unused ?? newServer()
      if (server !== unused) void endpoint.attach(server)
      unused = undefined
      servers.set(namespace.server, server)
    }
    const adapter = new NamespaceAdapter(namespace, { endpoint, server, requestsTimeout })
    server.namespaces.set(namespace.name, adapter)
    return adapter
  }
}

function endpointOf(
  cluster: Cluster,
  topic: string,
  tags: Record<string, string> | undefined,
): TopicEndpoint {
  const internals = cluster[INTERNALS]
  const byTopic: Map<string, TopicEndpoint> = Reflect.get(internals, ENDPOINTS) ?? new Map()
  const endpoint = byTopic.get(topic) ?? new TopicEndpoint(cluster, topic, tags && { tags: { ...tags } })
  Reflect.set(internals, ENDPOINTS, byTopic.set(topic, endpoint))
  // If calls differ in their tags, the common ones select the members of all.
  const common = Object.entries(tags ?? {}).filter(
    ([key, value]) => endpoint.servers.filter?.tags?.[key] === value,
  )
  endpoint.servers.filter = common.length === 0 ? undefined : { tags: Object.fromEntries(common) }
  return endpoint
}

function validateOptions(cluster: Cluster, options: AdapterOptions) {
  assertCluster('createAdapter', cluster)
  assertKnownOptions('createAdapter', options, ['topic', 'tags', 'requestsTimeout', 'emitOnly'])
  const { topic = 'socket.io', tags, requestsTimeout = 5_000, emitOnly = false } = options
  if (typeof topic !== 'string' || topic === '' || Buffer.byteLength(topic) > MAX_TOPIC_BYTES)
    throw new InvalidArgument(`createAdapter: topic must be a string of 1 to ${MAX_TOPIC_BYTES} bytes`)
  if (typeof requestsTimeout !== 'number' || !(requestsTimeout >= 1 && requestsTimeout <= MAX_TIMEOUT_MS))
    throw new InvalidArgument(`createAdapter: requestsTimeout must be a number from 1 to ${MAX_TIMEOUT_MS}`)
  if (typeof emitOnly !== 'boolean') throw new InvalidArgument('createAdapter: emitOnly must be a boolean')
  const lacksTags =
    tags !== undefined && cluster.members({ name: cluster.localMember().name, tags }).length === 0
  if (lacksTags && !emitOnly) throw new InvalidArgument('createAdapter: this member must have the given tags')
  return { topic, tags: copyOf(tags), requestsTimeout, emitOnly }
}

/** The open presences of each cluster. They share its listeners, of which Node.js expects at most ten. */
import type { Cluster } from '../cluster/cluster.ts'
import type { MessagesLost, SubscribersChanged } from '../cluster/event-types.ts'
import { InvalidArgument } from '../errors/errors.ts'
import type { Peers } from './peers.ts'

const registries = new WeakMap<Cluster, Registry>()

class Registry extends Map<string, Peers> {
  listen(cluster: Cluster, method: 'on' | 'off'): void {
    cluster[method]('subscribers-changed', this.#onSubscribersChanged)
    cluster[method]('messages-lost', this.#onMessagesLost)
  }

  readonly #onSubscribersChanged = ({ topic }: SubscribersChanged): void => this.get(topic)?.refresh()

  readonly #onMessagesLost = ({ source }: MessagesLost): void => {
    for (const peers of this.values()) peers.onMessagesLost(source)
  }
}

/** Passes the events of the cluster to `peers`, until the returned function is called. */
export function register(cluster: Cluster, topic: string, peers: Peers): () => void {
  const registry = registries.get(cluster) ?? new Registry()
  if (registry.has(topic))
    throw new InvalidArgument('presence: this name is already open in this process. Share that object')
  if (registry.size === 0) registry.listen(cluster, 'on')
  registries.set(cluster, registry.set(topic, peers))
  return () => {
    registry.delete(topic)
    if (registry.size === 0) registry.listen(cluster, 'off')
  }
}

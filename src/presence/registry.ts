/** The open presences of each cluster. They share a timer, heartbeats, and the cluster's listeners. */
import type { Cluster } from '../cluster/cluster.ts'
import type { MessagesLost, SubscribersChanged } from '../cluster/event-types.ts'
import { InvalidArgument } from '../errors/errors.ts'
import type { Message } from '../links/types.ts'
import { idOf } from './context.ts'
import { answerHeartbeat, refreshReplicas } from './heartbeat.ts'
import type { Owner } from './owner.ts'
import type { Peers } from './peers.ts'
import { HEARTBEAT_TOPIC, TICK_MS } from './protocol.ts'
import type { Replica } from './replica.ts'

export interface PresenceComponents {
  readonly owner: Owner
  readonly peers: Peers
  close(): void
}

export interface Registration {
  /** Resolves when the other processes have learned of the presence. */
  readonly ready: Promise<void>
  unregister(): void
}

/** Only for clusters with an open presence. */
const registries = new WeakMap<Cluster, Registry>()

export function register(cluster: Cluster, topic: string, components: PresenceComponents): Registration {
  return (registries.get(cluster) ?? new Registry(cluster)).add(topic, components)
}

class Registry {
  readonly #cluster: Cluster
  readonly #open = new Map<string, PresenceComponents>()
  readonly #stop: () => void

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    const heartbeats = cluster.subscribe(HEARTBEAT_TOPIC, this.#onHeartbeat)
    const timer = setInterval(this.#tick, TICK_MS).unref()
    this.#listen('on')
    registries.set(cluster, this)
    this.#stop = () => {
      heartbeats.close()
      clearInterval(timer)
      this.#listen('off')
      registries.delete(cluster)
    }
  }

  add(topic: string, components: PresenceComponents): Registration {
    if (this.#open.has(topic))
      throw new InvalidArgument('presence: this name is already open in this process. Share that object')
    try {
      const { ready, close } = this.#cluster.subscribe(topic, (message) => components.peers.receive(message))
      this.#open.set(topic, components)
      const unregister = (): void => {
        close()
        this.#open.delete(topic)
        this.#stopIfEmpty()
      }
      return { ready, unregister }
    } finally {
      this.#stopIfEmpty()
    }
  }

  #stopIfEmpty(): void {
    if (this.#open.size === 0) this.#stop()
  }

  #listen(method: 'on' | 'off'): void {
    this.#cluster[method]('subscribers-changed', this.#onSubscribersChanged)
    this.#cluster[method]('messages-lost', this.#onMessagesLost)
  }

  readonly #onSubscribersChanged = ({ topic }: SubscribersChanged): void =>
    this.#open.get(topic)?.peers.refresh()

  readonly #onMessagesLost = ({ source }: MessagesLost): void => {
    for (const { peers } of this.#open.values()) peers.onMessagesLost(source)
  }

  readonly #onHeartbeat = (message: Message): string => {
    const reader = { name: message.source, process: message.process }
    const sessions = [...this.#open.values()].flatMap(({ owner }) => owner.sessionOf(reader) ?? [])
    return answerHeartbeat(message, sessions)
  }

  readonly #tick = (): void => {
    if (this.#cluster.state === 'shutdown') {
      for (const { close } of this.#open.values()) close()
      return
    }
    const byProcess = new Map<string, Replica[]>()
    for (const { owner, peers } of this.#open.values()) {
      owner.tick()
      for (const replica of peers.replicas) {
        replica.tick()
        const id = idOf(replica.owner)
        const replicas = byProcess.get(id) ?? []
        replicas.push(replica)
        byProcess.set(id, replicas)
      }
      // Changes are reported only for a limited number of topics.
      peers.refresh()
    }
    for (const replicas of byProcess.values()) void refreshReplicas(this.#cluster, replicas)
  }
}

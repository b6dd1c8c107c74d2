/**
 * Links drop what is published for a member that is listed as failed, and what a broken connection was
 * carrying. The replay repairs that, by three rules:
 *
 * 1. A server that is behind a sender's count fetches the missing operations. If it cannot, all its
 *    clients reconnect.
 * 2. Fetched operations run in the order of their times, whoever has sent them.
 * 3. A fetched operation is for the clients that were there at its time. Where that is not enough to
 *    get a client's state right, that client reconnects.
 *
 *         a sender                 the server that was away                another server
 *
 *     sent-operations  --count-->  received-operations  <--witnesses--  received-operations
 *                      <--fetch--    |               |     (the counts of senders that have ended)
 *                                    | fetched       | lost
 *                                    v               v
 *                                  merge           reconnects           rules 2 and 1
 *                                    |
 *                                    v
 *                                  audience                             rule 3
 *
 * This file has the subscriptions, and shows the count of this process when a receiver may lack it.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import type { Resync } from '../../cluster/event-types.ts'
import { INTERNALS, showClusterWarning } from '../../cluster/internals.ts'
import type { Message, Subscription } from '../../links/types.ts'
import type { Decoded } from '../codec.ts'
import { isNumbered, type Operation, type Peer, TYPE } from '../protocol.ts'
import type { Servers } from '../servers.ts'
import { Audience, type Clients } from './audience.ts'
import { Merge } from './merge.ts'
import { ReceivedOperations } from './received-operations.ts'
import { type Connection, Reconnects } from './reconnects.ts'
import { SentOperations, type SentTime } from './sent-operations.ts'
import { Witnesses } from './witnesses.ts'

export interface ReplayContext {
  readonly cluster: Cluster
  readonly topic: string
  readonly servers: Pick<Servers, 'list' | 'mayReceive'>
  /** Publishes a message with the count, to one member or to all. */
  greet(topic: string, type: typeof TYPE.hello | typeof TYPE.helloResponse, name?: string): void
  /** `time` is given for a fetched operation. */
  run(from: Peer, decoded: Decoded, time?: SentTime): void
  /** Those of all clients of this process. */
  connections(): Connection[]
  onListenerError(error: unknown): void
}

/** What a process has while it runs a server. */
interface Serving {
  readonly received: ReceivedOperations
  readonly witnesses: Witnesses
  readonly subscription: Subscription
  readonly closed: AbortController
}

export class Replay {
  readonly #context: ReplayContext
  readonly #missedTopic: string
  /** It outlasts a close, since a worker can open an emitter for each job. */
  readonly #sent = new SentOperations()
  readonly #audience = new Audience()
  readonly #reconnects = new Reconnects()
  /** Operations are numbered only while the others can fetch them through this. */
  #missedSubscription: Subscription | undefined
  #serving: Serving | undefined

  constructor(context: ReplayContext) {
    this.#context = context
    this.#missedTopic = `${context.topic}/missed`
  }

  startSending(): void {
    this.#missedSubscription ??= this.#context.cluster.subscribe(this.#missedTopic, this.#onMissed)
  }

  stopSending(): void {
    this.#missedSubscription?.close()
    this.#missedSubscription = undefined
  }

  /** `encode` gets the count that goes with the operation. Returns its result. */
  number(operation: Operation, encode: (count: number | undefined) => Buffer): Buffer {
    if (this.#missedSubscription === undefined || !isNumbered(operation)) return encode(this.countFor())
    const payload = encode(this.#sent.count + 1)
    this.#sent.add(payload, performance.now())
    return payload
  }

  /** A member without the tags would otherwise fetch operations that are not meant for it. */
  countFor(name?: string): number | undefined {
    const isReceiver = name === undefined || this.#context.servers.mayReceive(name)
    return isReceiver && this.#missedSubscription !== undefined ? this.#sent.count : undefined
  }

  /** A server that has missed the last operations finds no jump until it gets a further message. */
  showCount(name?: string): void {
    if (this.#sent.count > 0) this.#context.greet(this.#context.topic, TYPE.helloResponse, name)
  }

  /** The emitters of that member then show their counts. They do not subscribe to the greetings of servers. */
  askEmitters(name: string): void {
    this.#context.greet(this.#missedTopic, TYPE.hello, name)
  }

  startServing(): void {
    const { cluster, topic, servers, run, onListenerError } = this.#context
    const closed = new AbortController()
    const { signal } = closed
    const shared = { cluster, signal, missedTopic: this.#missedTopic, onLost: this.#onLost }
    const merge = new Merge({ signal, run, onListenerError })
    const received = new ReceivedOperations({ ...shared, merge, run })
    const countsTopic = `${topic}/counts`
    const witnesses = new Witnesses({ ...shared, countsTopic, servers, received })
    const subscription = cluster.subscribe(countsTopic, () => witnesses.respond())
    this.#serving = { received, witnesses, subscription, closed }
    cluster.on('resync', this.#onResync)
  }

  /** Clients can connect when `opened` has resolved. Operations that were sent earlier are not fetched. */
  async acceptClientsAfter(opened: Promise<void>): Promise<void> {
    const serving = this.#serving
    await opened
    serving?.received.start()
  }

  stopServing(): void {
    this.#context.cluster.off('resync', this.#onResync)
    this.#serving?.subscription.close()
    this.#serving?.closed.abort()
    this.#serving = undefined
    this.#reconnects.clear()
  }

  /** Runs a message, after the operations that its sender has sent before. */
  receive(from: Peer, decoded: Decoded): Promise<void> | void {
    return this.#serving ? this.#serving.received.receive(from, decoded) : this.#context.run(from, decoded)
  }

  /** Called for each operation that runs at its own time, also for those of this process. */
  onOperation(clients: Clients, from: Peer, operation: Operation): void {
    this.#audience.onOperation(clients, from, operation)
  }

  /** Calls `run` with what is still right of a fetched operation. */
  runFetched(
    clients: Clients,
    from: Peer,
    operation: Operation,
    time: SentTime,
    run: (operation: Operation) => void,
  ): void {
    this.#audience.runFetched(clients, from, operation, time, { run, onLoss: () => this.#warnOfLoss(from) })
  }

  readonly #onResync = ({ members }: Resync): void => void this.#serving?.witnesses.ask(members)

  readonly #onMissed = (message: Message): unknown => {
    if (message.isRequest) return this.#sent.respond(message.json(), performance.now(), Date.now())
    return this.#serving === undefined ? this.showCount(message.source) : undefined
  }

  readonly #onLost = (from: Pick<Peer, 'name'>): void => {
    this.#warnOfLoss(from)
    this.#reconnects.add(this.#context.connections())
  }

  #warnOfLoss({ name }: Pick<Peer, 'name'>): void {
    // Warnings are limited for each text before the colon, so the others do not suppress this one.
    const text = `the clients must reconnect to socket.io: messages from ${name} were lost`
    showClusterWarning(this.#context.cluster[INTERNALS], text)
  }
}

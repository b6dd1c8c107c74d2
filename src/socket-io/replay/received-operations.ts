/**
 * Each message has the count of its sender's operations. A server that finds a jump in it fetches the
 * missing operations, and holds that sender's later messages until it has run them.
 */
import { RequestFailed } from '../../errors/links.ts'
import type { Reply } from '../../links/types.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Decoded, decode } from '../codec.ts'
import { isNumbered, type Peer, processKey } from '../protocol.ts'
import type { Fetched, Merge } from './merge.ts'
import { type RequestingContext, requestPersistently } from './persistent-request.ts'
import { entriesOf, type MissedRequest } from './sent-operations.ts'

/** Beyond this, the process that has been silent for the longest time is forgotten. */
export const MAX_SENDERS = 10_000

export interface ReceivingContext extends RequestingContext {
  /** The topic on which each process responds from its `SentOperations`. */
  readonly missedTopic: string
  readonly merge: Pick<Merge, 'add'>
  run(from: Peer, decoded: Decoded): void
  /** This process has missed operations for good. */
  onLost(from: Peer): void
}

export interface Sender {
  readonly peer: Peer
  /** When its first and its latest message arrived. */
  readonly metAt: number
  heardAt: number
  /** Its last operation that has run here or is given up. Undefined until the first one for this process is known. */
  count: number | undefined
  catchingUp: Promise<void> | undefined
}

export class ReceivedOperations {
  readonly #context: ReceivingContext
  readonly #senders = new BoundedMap<string, Sender>(MAX_SENDERS)
  #startedAt: number | undefined

  constructor(context: ReceivingContext) {
    this.#context = context
  }

  /** By `processKey()`. */
  get senders(): ReadonlyMap<string, Readonly<Sender>> {
    return this.#senders
  }

  get startedAt(): number | undefined {
    return this.#startedAt
  }

  /** Clients can connect from now on. Operations that were sent earlier are not fetched. */
  start(): void {
    this.#startedAt ??= performance.now()
  }

  /** A held message counts as a running handler, so the limits of links apply to it. */
  receive(from: Peer, decoded: Decoded): Promise<void> | void {
    const sender = this.#heardFrom(from)
    if (sender.catchingUp !== undefined) return sender.catchingUp.then(() => this.receive(from, decoded))
    const { count } = decoded.message
    if (typeof count !== 'number') return this.#context.run(from, decoded)
    const before = isNumbered(decoded.message) ? count - 1 : count
    if (this.#startedAt === undefined || before === 0) sender.count ??= before
    if (sender.count === undefined || sender.count < before) {
      sender.catchingUp = this.#catchUp(from, sender, before)
      // The held messages follow this callback without a break, so no new one overtakes them.
      void sender.catchingUp.then(() => {
        sender.count = before
        sender.catchingUp = undefined
      })
      return this.receive(from, decoded)
    }
    if (count > before && count <= sender.count) return
    sender.count = Math.max(sender.count, count)
    this.#context.run(from, decoded)
  }

  #heardFrom(peer: Peer): Sender {
    const [key, now] = [processKey(peer), performance.now()]
    const known = this.#senders.get(key)
    const sender = known ?? { peer, metAt: now, heardAt: now, count: undefined, catchingUp: undefined }
    sender.heardAt = now
    this.#senders.set(key, sender)
    return sender
  }

  /** Never rejects. */
  async #catchUp(from: Peer, { count }: Sender, through: number): Promise<void> {
    let after = count
    let missed: Fetched[] = []
    try {
      after ??= await this.#countAtStart(from)
      if (after >= through) return
      const range = { after, through, anyAge: true }
      const response = await this.#request(from, () => range)
      const entries = entriesOf(response.payload, performance.now(), Date.now())
      missed = entries.map(({ payload, time }) => ({ from, decoded: decode(payload), time }))
    } catch (error) {
      // Nothing shows that the operations of a process that has closed were sent after this one's start.
      if (after === undefined && this.#hasClosed(from, error)) return
    }
    if (this.#context.signal.aborted) return
    if (missed.length !== through - (after ?? 0)) this.#context.onLost(from)
    await this.#context.merge.add(missed)
  }

  /** The two clocks are not compared, so the result is late by the time that the request has travelled. */
  async #countAtStart(from: Peer): Promise<number> {
    const request = () => ({ agoMs: performance.now() - (this.#startedAt ?? 0) })
    // The first request may have waited for a link.
    await this.#request(from, request)
    return Number((await this.#request(from, request)).text())
  }

  #request(from: Peer, request: () => MissedRequest): Promise<Reply> {
    return requestPersistently(this.#context, from, this.#context.missedTopic, request)
  }

  #hasClosed({ name }: Peer, error: unknown): boolean {
    if (error instanceof RequestFailed && error.reason === 'no-subscriber') return true
    return this.#context.cluster.member(name)?.status === 'left'
  }
}

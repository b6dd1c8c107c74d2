/** A program that sends and handles messages, and records each step. It also runs in real processes. */
import { createHash } from 'node:crypto'
import {
  type Cluster,
  ClusterClosed,
  type MemberFilter,
  type Message,
  RequestFailed,
  type Subscription,
} from 'folkmoot'
import type { Random } from '../../../src/util/random.ts'
import type { Fact, Outcome, Sent } from './history.ts'

export const MAX_PAYLOAD_BYTES = 16 * 2 ** 20
/** Every process subscribes to these. The last one has the greatest length, 255 bytes. */
export const TOPICS = ['orders', 'prices', `${'ü'.repeat(127)}!`]
/** Its handlers are slow enough to hold up a publisher. */
export const SLOW_TOPIC = 'slow'
/** Processes subscribe to it and unsubscribe at random. */
export const CHANGING_TOPIC = 'changing'

const HEADER_BYTES = 96
const ERROR_CODE = 'E_ON_PURPOSE'
/** Its length is a prime, so that a misplaced part of a payload differs. */
const PATTERN = createHash('shake256', { outputLength: 4_099 }).digest()

/** The start of each payload. It tells the handler what to do. */
type Header = [id: string, bytes: number, handlerMs: number, response: number | 'throw' | 'publish']

export interface Work {
  bytes?: number
  /** The time that the handler takes. With 0 it is synchronous. */
  handlerMs?: number
}

export interface Call extends Work {
  /** The length of the response. With `publish`, the handler publishes on the changing topic. */
  response?: number | 'throw' | 'publish'
  timeoutMs?: number
  abortAfterMs?: number
}

export interface Surroundings {
  cluster: Pick<Cluster, 'members' | 'subscribe' | 'publish'> & {
    request(...args: Parameters<Cluster['request']>): ReturnType<Cluster['request']>
  }
  process: string
  member: string
  schedule(task: () => void, delayMs: number): void
  record(fact: Fact): void
}

export function applicationOn(cluster: Cluster, process: string, record: (fact: Fact) => void): Application {
  cluster.on('messages-lost', ({ source }) => record({ type: 'messages-lost', source }))
  cluster.on('resync', ({ members }) => record({ type: 'resync', members }))
  cluster.on('member-failed', ({ members }) => {
    for (const { name } of members) record({ type: 'member-failed', member: name })
  })
  const schedule = (task: () => void, delayMs: number) => void setTimeout(task, delayMs)
  return new Application({ cluster, process, member: cluster.localMember().name, schedule, record })
}

export class Application {
  readonly record: Surroundings['record']
  readonly #cluster: Surroundings['cluster']
  readonly #schedule: Surroundings['schedule']
  readonly #process: string
  readonly #subscriptions = new Map<string, Subscription>()
  #sequence = 0

  constructor({ cluster, process, member, schedule, record }: Surroundings) {
    this.record = record
    this.#cluster = cluster
    this.#schedule = schedule
    this.#process = process
    record({ type: 'start', member })
    for (const topic of [...TOPICS, SLOW_TOPIC]) this.toggle(topic)
  }

  /** Subscribes to a topic, or closes its subscription. */
  toggle(topic: string): void {
    const open = this.#subscriptions.get(topic)
    if (open !== undefined) {
      this.#subscriptions.delete(topic)
      this.record({ type: 'unsubscribed', topic })
      return open.close()
    }
    this.record({ type: 'subscribing', topic })
    const subscription = this.#cluster.subscribe(topic, (message) => this.#handle(message))
    this.#subscriptions.set(topic, subscription)
    void subscription.ready.then(() => {
      if (this.#subscriptions.get(topic) === subscription) this.record({ type: 'subscribed', topic })
    })
  }

  /** Subscribes to the changing topic, and at once asks a member to publish there. Or closes the subscription. */
  toggleAndAsk(random: Pick<Random, 'below'>): void {
    const members = this.#cluster.members()
    this.toggle(CHANGING_TOPIC)
    if (this.#subscriptions.has(CHANGING_TOPIC))
      void this.request(members[random.below(members.length)].name, TOPICS[0], { response: 'publish' })
  }

  /** Makes a few random calls in one turn. */
  sendRandom(random: Pick<Random, 'below'>): void {
    const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]
    // Payloads above 64 KiB are sent in parts.
    const size = () => pick([0, 0, 0, 0, 600, 5_000, 65_300 + random.below(400)])
    for (let calls = random.below(4); calls >= 0; calls--) {
      const { name } = pick(this.#cluster.members())
      if (random.below(2) === 0) {
        const work = { bytes: size(), handlerMs: pick([0, 0, 0, 200]) }
        void this.publish(
          pick([...TOPICS, CHANGING_TOPIC]),
          work,
          random.below(5) === 0 ? { name } : undefined,
        )
        continue
      }
      const call = pick<Call>([
        { response: size() },
        { response: size(), handlerMs: 1 + random.below(2_000) },
        { response: 'throw', handlerMs: pick([0, 50]) },
        { handlerMs: 1_000, timeoutMs: 300 },
        { handlerMs: 1_000, abortAfterMs: 300 },
      ])
      void this.request(name, random.below(10) === 0 ? 'unknown' : pick(TOPICS), { bytes: size(), ...call })
    }
  }

  async publish(
    topic: string,
    { bytes = 0, handlerMs = 0 }: Work = {},
    filter?: MemberFilter,
  ): Promise<void> {
    const sent = this.#next(topic, bytes)
    const members = this.#cluster.members(filter).filter(({ status }) => status === 'alive')
    this.record({
      type: 'publish',
      ...sent,
      isBroadcast: filter?.name === undefined,
      members: members.map(({ name }) => name),
    })
    const payload = payloadOf([sent.id, sent.bytes, handlerMs, 0])
    const published = this.#cluster.publish(topic, payload, filter)
    payload.fill(0)
    await published
    this.record({ type: 'published', id: sent.id })
  }

  async request(member: string, topic: string, call: Call = {}): Promise<void> {
    const { bytes = 0, handlerMs = 0, response = 0, timeoutMs = 5_000, abortAfterMs } = call
    const sent = this.#next(topic, bytes)
    const { id } = sent
    const isReady = this.#cluster.members({ name: member, ready: true }).length > 0
    this.record({ type: 'request', ...sent, member, isReady, timeoutMs, expected: expectedOf(topic, call) })
    const payload = payloadOf([id, sent.bytes, handlerMs, response])
    const options = {
      timeout: timeoutMs,
      ...(abortAfterMs !== undefined && { signal: this.#abortAfter(abortAfterMs) }),
    }
    const pending = this.#cluster.request(member, topic, payload, options)
    payload.fill(0)
    try {
      const reply = await pending
      const isIntact = reply.from === member && responseOf(id, response).equals(reply.payload)
      this.record({ type: 'response', id, outcome: isIntact ? 'answered' : 'corrupt', mayHaveRun: true })
    } catch (error) {
      const mayHaveRun = !(error instanceof RequestFailed) || error.mayHaveRun
      this.record({ type: 'response', id, outcome: outcomeOf(id, error), mayHaveRun })
    }
  }

  #abortAfter(delayMs: number): AbortSignal {
    const controller = new AbortController()
    this.#schedule(() => controller.abort('aborted'), delayMs)
    return controller.signal
  }

  #next(topic: string, bytes: number): Sent {
    const sequence = ++this.#sequence
    return { id: `${this.#process}:${sequence}`, sequence, topic, bytes: Math.max(bytes, HEADER_BYTES) }
  }

  #handle(message: Message): Uint8Array | Promise<Uint8Array> {
    const { topic, source, isRequest, payload } = message
    const header = headerOf(payload)
    const [id, , handlerMs, response] = header
    this.record({ type: 'handle', id, topic, source, isRequest, isIntact: payloadOf(header).equals(payload) })
    const finish = () => {
      this.record({ type: 'handled', id })
      if (response === 'throw') throw Object.assign(new Error(id), { code: ERROR_CODE })
      if (response === 'publish') this.publish(CHANGING_TOPIC).catch(() => undefined)
      return responseOf(id, response)
    }
    if (handlerMs === 0) return finish()
    if (isRequest) {
      const onAbort = () => this.record({ type: 'signal', id })
      if (message.signal.aborted) onAbort()
      else message.signal.addEventListener('abort', onAbort)
    }
    return new Promise<void>((resolve) => this.#schedule(resolve, handlerMs)).then(finish)
  }
}

function payloadOf(header: Header): Buffer {
  const payload = Buffer.alloc(header[1], PATTERN)
  payload.write(JSON.stringify(header).padEnd(HEADER_BYTES))
  return payload
}

function responseOf(id: string, response: Header[3]): Buffer {
  return payloadOf([id, Math.max(typeof response === 'number' ? response : 0, HEADER_BYTES), 0, 0])
}

function headerOf(payload: Uint8Array): Header {
  try {
    return JSON.parse(Buffer.from(payload.subarray(0, HEADER_BYTES)).toString())
  } catch {
    return ['unreadable', HEADER_BYTES, 0, 0]
  }
}

function expectedOf(
  topic: string,
  { handlerMs = 0, response, timeoutMs = 5_000, abortAfterMs }: Call,
): Outcome {
  if (topic !== SLOW_TOPIC && !TOPICS.includes(topic)) return 'no-subscriber'
  if (abortAfterMs !== undefined && abortAfterMs < handlerMs) return 'aborted'
  if (timeoutMs < handlerMs) return 'timeout'
  return response === 'throw' ? 'threw' : 'answered'
}

function outcomeOf(id: string, error: unknown): Outcome {
  if (error === 'aborted') return error
  if (error instanceof ClusterClosed) return 'closed'
  if (!(error instanceof RequestFailed)) throw error
  const isOwn = error.cause?.message === id && error.cause.code === ERROR_CODE
  return error.reason === 'threw' && !isOwn ? 'corrupt' : error.reason
}

/** Calls, wrappers and mocks of `requestAny()`. This file only has to compile. */
import type {
  Cluster,
  Reply,
  ReplyStream,
  RequestAnyOptions,
  StandardSchema,
  Typed,
  TypedAnswer,
} from 'folkmoot'

type Counter = Typed<{
  topics: { add: { request: StandardSchema<number, number>; response: StandardSchema<number, number> } }
}>
type Sum = TypedAnswer<number>

export const replies = (
  cluster: Cluster,
  options: RequestAnyOptions & { stream?: false },
): Promise<Reply>[] => [
  cluster.requestAny('add'),
  cluster.requestAny('add', 1, options),
  cluster.requestAny('add', 1, { stream: false }),
  cluster.requestAny('add', 1, { stream: undefined }),
  cluster.requestAny.bind(cluster)('add'),
  cluster.requestAny.call(cluster, 'add', 1, { stream: false }),
]

export const plainOptions: Parameters<Cluster['requestAny']>[2] = { stream: false }

export const streams = (cluster: Cluster): Promise<ReplyStream>[] => [
  cluster.requestAny('add', 1, { stream: true }),
  cluster.requestAny('add', 1, JSON.parse('{ "stream": true }')),
]

export async function sourceOfUntypedOptions(cluster: Cluster): Promise<ReplyStream> {
  const parts = await cluster.requestAny('add', 1, { ...JSON.parse('{}'), stream: true })
  return parts
}

export const typedReplies = (counter: Counter): Promise<Sum>[] => [
  counter.requestAny('add', 1),
  counter.requestAny<'add'>('add', 1, { stream: false }),
]

export const typedStreams = (counter: Counter): Promise<ReplyStream<Sum>>[] => [
  counter.requestAny('add', 1, { stream: true }),
  counter.requestAny<'add'>('add', 1, { stream: true }),
]

interface Overloaded {
  requestAny(
    topic: string,
    payload: unknown,
    options: RequestAnyOptions & { stream: true },
  ): Promise<ReplyStream>
  requestAny(topic: string, payload?: unknown, options?: RequestAnyOptions): Promise<Reply>
}

export const overloadedMock = (mock: Overloaded): Pick<Cluster, 'requestAny'> => mock

interface Streams<Part> {
  requestAny(topic: 'add', payload: number, options: { stream: true }): Promise<ReplyStream<Part>>
}

export const narrowed = (cluster: Cluster): Streams<Reply> => cluster
export const typedNarrowed = (counter: Counter): Streams<Sum> => counter
export const flagOf = (options: Parameters<Cluster['requestAny']>[2]) => options?.stream

// As for `request()`

const streamed = { stream: true, timeout: 60_000, maxWait: 1_000 }

export const either = (cluster: Cluster, stream: boolean): Promise<Reply | ReplyStream>[] => [
  cluster.requestAny('add', 1, { stream }),
  cluster.requestAny('add', 1, streamed),
]

export const typedEither = (counter: Counter, stream: boolean): Promise<Sum | ReplyStream<Sum>>[] => [
  counter.requestAny('add', 1, { stream }),
  counter.requestAny('add', 1, streamed),
]

export const optional = (cluster: Cluster, options: { timeout: number; stream?: boolean }) => [
  cluster.request('a', 'add', 1, options),
  cluster.requestAny('add', 1, options),
]

// @ts-expect-error: the result may be a stream
export const notOnlyReply = (cluster: Cluster): Promise<Reply> => cluster.requestAny('add', 1, streamed)

export const replacements = (cluster: Cluster, reply: Reply): Cluster['requestAny'][] => [
  async () => reply,
  (...args) => cluster.requestAny(...args),
  (topic, payload, options) => cluster.requestAny(topic, payload, { timeout: 1, ...options }),
]

export const typedReplacements = (counter: Counter, answer: TypedAnswer<never>): Counter['requestAny'][] => [
  async () => answer,
  counter.requestAny.bind(counter),
  (...args) => counter.requestAny(...args),
  (topic, ...rest) => counter.requestAny(topic, ...rest),
]

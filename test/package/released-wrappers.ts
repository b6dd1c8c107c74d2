/** Wrappers and mocks of `request()` and `requestOwner()`, as applications write them. This file only has to compile. */
import type {
  Cluster,
  Reply,
  RequestOptions,
  RequestOwnerOptions,
  StandardSchema,
  Typed,
  TypedAnswer,
} from 'folkmoot'

type Calls = Pick<Cluster, 'request' | 'requestOwner'>
type Counter = Typed<{
  topics: { add: { request: StandardSchema<number, number>; response: StandardSchema<number, number> } }
}>

export const mocked = (reply: Reply): Calls => ({
  request: async () => reply,
  requestOwner: async (_key: string, _topic: string, _payload?: unknown, _options?: RequestOwnerOptions) =>
    reply,
})

export const wrapped = (cluster: Cluster): Calls => ({
  request: (to, topic, payload, options) => cluster.request(to, topic, payload, { timeout: 1, ...options }),
  requestOwner: (key, topic, payload, options) => cluster.requestOwner(key, topic, payload, options),
})

export const spread = (cluster: Cluster): Calls => ({
  request: (...args) => cluster.request(...args),
  requestOwner: (...args: Parameters<Cluster['requestOwner']>): ReturnType<Cluster['requestOwner']> =>
    cluster.requestOwner(...args),
})

export const replies = (cluster: Cluster, options: RequestOptions): Promise<Reply>[] => [
  cluster.request('a', 'add', 1, options),
  cluster.request('a', 'add', 1, JSON.parse('{}')),
  cluster.request.bind(cluster)('a', 'add'),
  cluster.request.bind(cluster, 'a')('add'),
  cluster.requestOwner.call(cluster, 'key', 'add', 1, { tags: {} }),
]

export const typedMock = (answer: TypedAnswer<never>): Pick<Counter, keyof Calls> => ({
  request: async () => answer,
  requestOwner: () => Promise.reject(new Error('down')),
})

export const typedWrapper = (counter: Counter): Pick<Counter, keyof Calls> => ({
  request: counter.request.bind(counter),
  requestOwner: counter.requestOwner.bind(counter),
})

export const typedCall = (counter: Counter): Promise<TypedAnswer<number>> =>
  counter.request<'add'>('a', 'add', 1)

export const typedSpread = (counter: Counter): Pick<Counter, keyof Calls> => ({
  request: (...args) => counter.request(...args),
  requestOwner: (key, topic, ...rest) => counter.requestOwner(key, topic, ...rest),
})

/** The types of `folkmoot/objects` in strict TypeScript. This file only has to compile. */
import type { Cluster } from 'folkmoot'
import { type MethodContext, type Objects, objects } from 'folkmoot/objects'

declare const cluster: Cluster
type IsEqual<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
/** `expect<T>()(value)` compiles only if the value has exactly that type, and so not for an untyped one. */
declare function expect<Wanted>(): <Given>(
  value: Given,
  ...mismatch: IsEqual<Wanted, Given> extends true ? [] : [never]
) => void

export const shows = objects(cluster, 'shows', {
  initial: { seats: new Map<number, string>(), startsAt: undefined as Date | undefined },
  methods: {
    book: (show, seat: number, guest = 'nobody') => show.seats.set(seat, guest).size,
    guests: (show, ...seats: number[]) => seats.map((seat) => show.seats.get(seat)),
    read: (show) => show,
    // Its result comes from its own kind, which must not make the type circular.
    async move(show, seat: number, to: string) {
      return { size: await shows.get(to).book(seat, show.seats.get(seat)), from: this.key }
    },
    async *list(show) {
      yield* show.seats.keys()
    },
    cancel() {
      expect<MethodContext>()(this)
      this.forget()
    },
  },
  alarmAt: (show) => show.startsAt,
  async alarm(show) {
    expect<Map<number, string>>()(show.seats)
    await shows.get(this.key).cancel()
  },
})

export async function useMethods(): Promise<void> {
  const show = shows.get('key', { timeout: 1 })
  expect<Promise<number>>()(show.book(1))
  expect<Promise<(string | undefined)[]>>()(show.guests(1, 2))
  expect<Promise<{ size: number; from: string }>>()(show.move(1, 'other'))
  expect<Promise<void>>()(show.cancel())
  for await (const seat of shows.stream('key').list()) expect<number>()(seat)
  for await (const { startsAt } of shows.watch('key').read()) expect<Date | undefined>()(startsAt)
  // @ts-expect-error The seat is a number.
  await show.book('1')
  // @ts-expect-error An argument is missing.
  await show.move(1)
  // @ts-expect-error There is no such method.
  await show.sell()
  expect<Promise<never>>()(show.list())
  // @ts-expect-error Watchers share their reads, so they have no headers.
  shows.watch('key', { headers: {} })
}

export function useGateway(): void {
  expect<typeof shows>()(objects<typeof shows>(cluster, 'shows', { tags: { role: 'web' } }))
  // @ts-expect-error Without a type, it has no methods.
  objects(cluster, 'shows').get('key').read()
}

export function useOpen(): Objects {
  const sockets = objects(cluster, 'sockets', {
    open: async ({ key }) => new URL(key),
    methods: { host: (url) => url.host },
    save: (url) => expect<URL>()(url),
    close: (url, reason) => expect<URL>()(reason === 'reset' ? url : url),
  })
  expect<Promise<string>>()(sockets.get('key').host())
  return objects<{ count: number }, number>(cluster, 'counters', {
    open: ({ state = 0 }) => ({ count: state }),
    handle: (counter) => ++counter.count,
    keep: (counter) => counter.count,
  })
}

export function useWrongly(): void {
  // @ts-expect-error A method could not change a number.
  objects(cluster, 'wrong', { initial: 0, methods: {} })
  // @ts-expect-error The state has no such property.
  objects(cluster, 'wrong', { initial: { count: 0 }, methods: { add: (counter) => ++counter.total } })
}

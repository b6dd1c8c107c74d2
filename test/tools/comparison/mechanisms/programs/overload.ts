/** Programs that overload a responder. Each returns its figure. */
import type { LinkProcess } from '../../../../support/link-world.ts'
import { goodput, offer, outcomesOf, service, watchHealth } from '../../../../unit/links/load.ts'
import { MiB, never, numbers, tally } from '../../../../unit/links/scene.ts'

/** Responses a second in the second half of 6 s, if twice `capacity` requests a second arrive. */
async function atTwiceTheCapacity(capacity: number, serve: (b: LinkProcess) => unknown): Promise<number> {
  const { world, a, b } = await service()
  serve(b)
  const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 2 * capacity, seconds: 6 }))
  return goodput(outcomes, 3_000, 6_000)
}

/** The failures among 1,000 small requests for 64 KiB each, with a budget of 32 MiB and a slow network. */
async function largeResponses(handlerOf: (b: LinkProcess, response: Uint8Array) => () => unknown) {
  const { world, a, b } = await service(1, { messagingMemoryLimit: 32 * MiB })
  world.bytesPerMs = 10_000
  b.subscribe('work', handlerOf(b, new Uint8Array(65_536)))
  const request = () => a.request('b', 'work', '', { timeout: 60_000 })
  await world.outcome(request())
  const outcomes = await world.outcome(Promise.allSettled(numbers(1_000).map(request)))
  if (outcomes instanceof Error) throw outcomes
  return outcomes.filter(({ status }) => status === 'rejected').length
}

export const OVERLOAD_PROGRAMS = {
  'synchronous work': () => atTwiceTheCapacity(250, (b) => b.subscribe('work', () => b.work(4))),

  'work after an await': () =>
    atTwiceTheCapacity(250, (b) => b.subscribe('work', () => b.sleep(5).then(() => b.work(4)))),

  async 'health checks'() {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(5).then(() => b.work(4)))
    const slowestCheck = watchHealth(b)
    await outcomesOf(world, offer(a, { perSecond: 500, seconds: 6 }))
    return slowestCheck()
  },

  'work between two awaits': () =>
    atTwiceTheCapacity(250, (b) =>
      b.subscribe('work', async () => {
        await b.sleep(5)
        b.work(4)
        await b.sleep(5)
      }),
    ),

  'a pool': () =>
    atTwiceTheCapacity(100, (b) => b.subscribe('work', () => b.sleep(100), { concurrency: 10 })),

  async 'a slow network'() {
    const { world, a, b } = await service()
    const payload = new Uint8Array(10_000)
    world.bytesPerMs = 10_000
    b.subscribe('work', () => b.sleep(20))
    const [outcomes] = await outcomesOf(
      world,
      offer(a, { perSecond: 2_000, seconds: 6, payload: () => payload }),
    )
    return goodput(outcomes, 3_000, 6_000)
  },

  async 'a pause'() {
    const { world, a, b } = await service()
    b.subscribe('work', () => b.sleep(200))
    const servePages = async () => {
      for (;;) {
        b.work(6)
        await b.sleep(1)
      }
    }
    for (const _ of numbers(20)) void servePages()
    void b.sleep(1_500).then(() => b.work(1_600))
    const [outcomes] = await outcomesOf(world, offer(a, { perSecond: 500, seconds: 4, timeout: 2_300 }))
    return outcomes.filter(({ result }) => result !== 'ok').length
  },

  async 'hung handlers'() {
    const { world, a, b } = await service()
    let started = 0
    b.subscribe('work', () => {
      started += 1
      return never()
    })
    await tally(
      world,
      numbers(3_000).map(() => a.request('b', 'work')),
    )
    return started
  },

  'large responses': () => largeResponses((_, response) => () => response),

  'large responses after an await': () =>
    largeResponses((b, response) => () => b.sleep(10).then(() => response)),
}

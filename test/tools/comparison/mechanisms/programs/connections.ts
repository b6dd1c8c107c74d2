/** Programs that depend on how links open and write. Each returns its figure. */
import { LinkWorld } from '../../../../support/link-world.ts'
import { MiB, numbers, pair } from '../../../../unit/links/scene.ts'

async function durationOf(world: LinkWorld, call: Promise<unknown>): Promise<number> {
  const startedAt = world.now
  const outcome = await world.outcome(call)
  if (outcome instanceof Error) throw outcome
  return world.now - startedAt
}

function publisherWith(subscribers: number) {
  const world = new LinkWorld()
  const publisher = world.add('publisher')
  for (const name of numbers(subscribers)) world.add(name).subscribe('news', () => undefined)
  return { world, publisher }
}

export const CONNECTION_PROGRAMS = {
  async 'a small request behind large ones'() {
    const { world, a, b } = await pair()
    world.bytesPerMs = 10_000
    b.subscribe('upload', () => undefined)
    void a.request('b', 'upload', new Uint8Array(15 * MiB)).catch(() => undefined)
    await world.run(10)
    return durationOf(world, a.request('b', 'echo'))
  },

  async 'a long path'() {
    const world = new LinkWorld()
    world.delay = 25
    const [a, b] = [world.add('a'), world.add('b')]
    b.subscribe('upload', () => undefined)
    await world.outcome(a.request('b', 'upload'))
    return durationOf(
      world,
      Promise.all(numbers(30).map(() => a.request('b', 'upload', new Uint8Array(MiB)))),
    )
  },

  async 'steady broadcasts'() {
    const { world, publisher } = publisherWith(10)
    await world.outcome(publisher.publish('news'))
    await world.run(1_000)
    let writes = 0
    world.tamper = (bytes, from) => {
      if (world.connections.includes(from)) writes += 1
      return bytes
    }
    for (const _ of numbers(500)) {
      void publisher.publish('news')
      await world.run(0.25)
    }
    await world.run(10)
    return writes
  },

  async 'a first broadcast'() {
    const { world, publisher } = publisherWith(100)
    void publisher.publish('news')
    await world.run(world.delay / 2)
    return world.connections.length
  },

  async 'an unlisted member'() {
    const world = new LinkWorld()
    const a = world.add('a')
    world.addUnlisted('b').subscribe('work', () => undefined)
    void world.sleep(200).then(() => world.list('b', 'alive'))
    return (await world.outcome(a.request('b', 'work'))) instanceof Error ? 1 : 0
  },
}

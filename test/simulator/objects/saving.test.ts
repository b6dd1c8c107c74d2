/** `save` stores an object, and `close` releases it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { Gateway } from './gateway.ts'
import { type Counter, type CounterOptions, countOf, Database, IN_MEMORY, Scene, sleep } from './scene.ts'

/** Notes the steps of each key. `save` takes 100 ms, and then throws while `isDown`. */
class Steps extends Map<string, string[]> {
  isDown = false

  readonly options: CounterOptions = {
    ...IN_MEMORY,
    open: (context) => {
      this.#note(context, 'open')
      return IN_MEMORY.open(context)
    },
    save: async (counter) => {
      await sleep(100)
      this.#note(counter, this.isDown ? 'failed' : `saved ${counter.count}`)
      if (this.isDown) throw new Error('the database is down')
    },
    close: (counter, reason) => this.#note(counter, reason),
    keep: (counter) => {
      this.#note(counter, 'keep')
      return counter.count
    },
  }

  #note({ key }: Pick<Counter, 'key'>, step: string): void {
    this.set(key, [...(this.get(key) ?? []), step])
  }
}

test('throws for open without keep or save, names the empty save, and leaves the name free', async (t) => {
  const scene = await Scene.start(t, 1, () => undefined)
  const { cluster } = scene.nodes[0]
  const { open, handle } = IN_MEMORY
  for (const more of [{}, { close() {} }, { save: undefined, keep: undefined }])
    assert.throws(() => objects(cluster, 'carts', { open, handle, ...more }), {
      code: 'ERR_INVALID_ARGUMENT',
      message: /open needs keep or save.*pass save\(\) \{\}/,
    })
  const carts = objects(cluster, 'carts', { open, handle, save() {} })
  assert.equal((await scene.sim.settled(carts.request('방'))).json(), 1)
})

test('awaits save, then close, then keep, before the key opens again, for each reason', async (t) => {
  const steps = new Steps()
  const gateway = await Gateway.start(t, 1, steps.options)
  const { scene } = gateway
  await gateway.expect(1, ['방'])
  await scene.sim.advance('62s')
  await gateway.expect(2, ['방'])
  const [first] = gateway.holders
  const [second] = await scene.sim.start(1)
  await scene.stop(first)
  await gateway.expect(3, ['방'])
  await scene.stop(second)
  assert.deepEqual(steps.get('방'), [
    ...['open', 'saved 1', 'idle', 'keep'],
    ...['open', 'saved 2', 'moving', 'keep'],
    ...['open', 'saved 3', 'shutdown', 'keep'],
  ])
})

test('runs only close for a duplicate', async (t) => {
  const steps = new Steps()
  const scene = await Scene.start(t, 2, (name) => (name === 'n1' ? IN_MEMORY : steps.options), {
    pool: 'apart',
  })
  const [old, fresh] = scene.nodes
  await scene.expect(old, 1)
  await scene.sim.advance('1s')
  await scene.expect(fresh, 1)
  const { address, port } = old.cluster.localMember()
  await scene.sim.settled(fresh.cluster.join([`${address}:${port}`]))
  await scene.sim.advance('5s')
  // The keys that it owns then open with the state of the winner.
  const histories = Array.from(steps.values(), (list) => list.join(', '))
  assert.deepEqual(new Set(histories), new Set(['open, duplicate', 'open, duplicate, open']))
})

test('leaves an object open and serving while its save throws, and closes it after the first success', async (t) => {
  const steps = new Steps()
  const gateway = await Gateway.start(t, 1, { ...steps.options, idleTimeout: 5_000 })
  const { scene } = gateway
  steps.isDown = true
  await gateway.expect(1, ['방'])
  await scene.sim.until(() => countOf(steps.get('방') ?? [], 'failed') === 3)
  scene.assertWarned(/save of "방" has failed: the database is down\. It stays open/)
  assert.equal(await scene.metric('objects.unsaved'), 1)
  await gateway.expect(2, ['방'])
  steps.isDown = false
  await scene.sim.advance('2s')
  assert.deepEqual(steps.get('방'), ['open', 'failed', 'failed', 'failed', 'saved 2', 'idle', 'keep'])
  assert.equal(await scene.metric('objects.unsaved'), 0)
  assert.equal(await scene.metric('objects.failures', 'save'), 3)
})

test('fails a drain in which save keeps throwing, and opens the key nowhere else meanwhile', async (t) => {
  const steps = new Steps()
  const gateway = await Gateway.start(t, 1, steps.options)
  await gateway.expect(1, ['방'])
  steps.isDown = true
  await gateway.scene.sim.start(1)
  const { how, error } = await gateway.scene.drain(gateway.holders[0])
  assert.notEqual(how, 'done')
  assert.match(`${error}`, /1 object\(s\) of the kind "counters" were not saved or moved/)
  assert.equal(countOf(steps.get('방') ?? [], 'open'), 1)
})

test('saves the later changes too, if close throws after a save', async (t) => {
  const database = new Database()
  let closes = 0
  const close = (): void => assert.ok(++closes > 1, 'the socket is busy')
  const gateway = await Gateway.start(t, 1, { ...database.options(), close, idleTimeout: 5_000 })
  await gateway.expect(1, ['방'])
  await gateway.scene.sim.until(() => closes === 1)
  await gateway.expect(2, ['방'])
  await gateway.scene.sim.until(() => closes === 2)
  assert.equal(database.get('방'), 2)
})

test('keeps a state that cannot be sent through an open that throws, in its own process', async (t) => {
  interface Room {
    count: number
    readonly onChange: () => void
  }
  let isDown = false
  const scene = await Scene.start<Room, Room>(t, 1, () => ({
    open({ state = { count: 0, onChange() {} } }) {
      if (isDown) throw new Error('the database is down')
      return state
    },
    handle: (room) => ++room.count,
    keep: (room) => room,
  }))
  const [a] = scene.nodes
  await scene.expect(a, 1)
  isDown = true
  const [b] = await scene.sim.start(1)
  await scene.sim.advance('5s')
  scene.assertWarned(/open of "방\d+" has failed: the database is down/)
  const unsaved = await scene.metric('objects.unsaved')
  assert.ok(unsaved > 0)
  assert.equal(await scene.metric('objects.failures', 'open'), unsaved, 'no open is repeated in a loop')
  isDown = false
  await scene.expect(b, 2)
  assert.equal(await scene.metric('objects.duplicates'), 0)
})

/** Wrong `migrations`, and what `replace` cannot change. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { INVALID, KIND } from './service.ts'
import { simulateService } from './simulated-service.ts'

const COUNTERS = { initial: { count: 0 }, methods: { add: (counter: { count: number }) => ++counter.count } }

test('throws at the start for wrong migrations, and names the entry', async (t) => {
  const { sim } = await simulateService(t, 'in memory')
  const { cluster } = sim.nodes[0]
  const right = { id: 'first', from: { count: 0 }, to: (old: object) => old }
  const define = (migrations: unknown) =>
    objects(cluster, KIND, { ...COUNTERS, migrations: Object(migrations) })
  assert.throws(() => define(right), { ...INVALID, message: /migrations/ })
  for (const wrong of [
    null,
    right.to,
    { id: 'second', from: right.from },
    { id: 'second', to: right.to },
    { ...right, id: undefined },
    ...['', 1, 'a\0', '\ud83c', '가'.repeat(101)].map((id) => ({ ...right, id })),
    right,
    { id: 'second', from: right.from, to: () => ({}) },
    { id: 'second', from: { at: new URL('http://127.0.0.1') }, to: right.to },
    { id: 'second', from: right.from, to() {} },
    { id: 'second', from: right.from, to: async (old: object) => old },
    { id: 'second', from: right.from, to: () => ({ count: Symbol() }) },
    { id: 'second', from: right.from, to: () => assert.fail('broken') },
  ])
    assert.throws(() => define([right, wrong]), { ...INVALID, message: /migrations\[1\]/ })
  assert.throws(() => define([{ from: right.from, to: right.to }]), {
    ...INVALID,
    message: /migrations\[0\] needs an id\. Add a name .* \{ id: 'cents', from, to \}/,
  })
  const saved = { open: () => ({ count: 0 }), save() {}, methods: COUNTERS.methods }
  assert.throws(() => objects(cluster, KIND, { ...saved, migrations: [right] }), {
    ...INVALID,
    message: /migrations/,
  })
  assert.equal(await sim.settled(define([right]).get('a').add()), 1)
})

test('refuses to replace tags, limits and the set of options, and keeps the former code', async (t) => {
  const { service } = await simulateService(t, 'in memory')
  const counters = await service.deploy((cluster) => objects(cluster, KIND, { ...COUNTERS, replace: true }))
  const edited = { initial: { count: 50 }, methods: { add: () => 'edited' }, replace: true }
  await service.run(service.holder.setTags({ role: 'web' }))
  for (const options of [
    { ...edited, tags: { role: 'web' } },
    { ...edited, maxObjects: 5 },
    { ...edited, idleTimeout: 5 },
    { ...edited, storage: memoryStorage() },
    { ...edited, alarmAt: () => undefined, alarm() {} },
    { ...edited, initial: undefined, open: () => ({}), keep: () => 1 },
    { ...edited, migrations: [{ id: 'second', from: {}, to() {} }] },
    { ...edited, replace: 'yes' },
    { ...edited, replace: false },
  ])
    assert.throws(() => objects(service.holder, KIND, Object(options)), INVALID, Object.keys(options).join())
  assert.equal(await service.run(counters.get('a').add()), 1)
})

test('keeps the first storage, since an edited module creates its storage anew', async (t) => {
  const { service } = await simulateService(t, 'stored')
  const first = await service.deploy((cluster, setup) => objects(cluster, KIND, { ...setup, ...COUNTERS }))
  await service.run(first.get('a').add())
  await service.idle()
  const second = service.evaluate((cluster, setup) =>
    objects(cluster, KIND, { ...setup, ...COUNTERS, storage: memoryStorage(), replace: true }),
  )
  assert.equal(await service.run(second.get('a').add()), 2)
})

test('evaluates the module of a gateway twice', async (t) => {
  const { service } = await simulateService(t, 'in memory')
  const holder = await service.deploy((cluster) => objects(cluster, KIND, COUNTERS))
  const gateway = await service.gateway((cluster) => {
    objects(cluster, KIND, { replace: true })
    assert.throws(() => objects(cluster, KIND), { ...INVALID, message: /replace: true/ })
    assert.throws(() => objects(cluster, KIND, { ...COUNTERS, replace: true }), INVALID)
    return objects<typeof holder>(cluster, KIND, { replace: true })
  })
  assert.equal(await service.run(gateway.get('a').add()), 1)
})

test('leaves objects and their streams open if a second evaluation has the same shape', async (t) => {
  const { service, sim } = await simulateService(t, 'in memory')
  const define = () =>
    objects(service.holder, 'feeds', {
      replace: true,
      initial: { count: 0 },
      migrations: [{ id: 'second', from: { total: 0 }, to: (old) => ({ count: old.total }) }],
      methods: {
        async *follow() {
          for (const part of [1, 2]) yield new Promise((resolve) => setTimeout(resolve, 1_000, part))
        },
      },
    })
  await service.deploy(() => undefined)
  const parts = define().stream('a').follow()
  assert.equal((await sim.settled(parts.next())).value, 1)
  define()
  assert.equal((await sim.settled(parts.next())).value, 2)
})

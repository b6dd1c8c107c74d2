/** All other holders are replaced while one hangs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BRIEF, Gateway, MANY_KEYS } from './gateway.ts'
import { type CounterOptions, countOf, Database, IN_MEMORY, KEYS, keysOf, never } from './scene.ts'

for (const [seed, by] of [
  [1, 'keep'],
  [2, 'save'],
] as const)
  test(`replaces each healthy holder beside a hung one, with ${by} and seed ${seed}`, async (t) => {
    const kind = by === 'keep' ? IN_MEMORY : new Database().options()
    const gateway = await Gateway.start(t, 4, { ...kind, idleTimeout: Number.POSITIVE_INFINITY }, seed)
    const { scene } = gateway
    const [hung, ...healthy] = gateway.holders
    const [sickKeys, keys] = await gateway.split(hung, MANY_KEYS)
    hung.block()
    for (const [i, old] of healthy.entries()) {
      await scene.sim.start(1)
      assert.equal((await scene.drain(old)).error, undefined)
      await gateway.expect(2 + i, keys)
    }
    const ofSick = await scene.callAll(gateway.node, sickKeys, '', BRIEF)
    const ofNew = await scene.callAll(gateway.node, keysOf(100, '새 방'), '', BRIEF)
    assert.deepEqual(new Set(ofSick), new Set(['timeout']))
    assert.ok(countOf(ofNew, 1) > 50, 'most new keys open')
    hung.unblock()
    await gateway.expect(2, sickKeys)
    await gateway.expect(5, keys)
    assert.equal(await scene.metric('objects.duplicates'), 0)
  })

test('opens no key that work keeps in a hung holder, although its owners have been replaced', async (t) => {
  const open: CounterOptions['open'] = (context) => {
    context.waitUntil(never())
    return IN_MEMORY.open(context)
  }
  const gateway = await Gateway.start(t, 1, { ...IN_MEMORY, open })
  const { scene } = gateway
  await gateway.expect(1)
  const owners = await scene.sim.start(2)
  await scene.sim.advance('2s')
  gateway.holders[0].block()
  await scene.sim.start(2)
  await scene.sim.advance('3s')
  for (const owner of owners) await scene.drain(owner)
  for (const result of await scene.callAll(gateway.node, KEYS, '', BRIEF))
    assert.match(`${result}`, /^timeout/)
})

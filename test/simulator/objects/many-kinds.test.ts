/** The kinds of a process share their requests, and nothing else. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertCostOfKinds, ManyKinds } from './many-kinds.ts'
import { IN_MEMORY, never } from './scene.ts'

test('sends at most three times the requests of one kind among 4 holders with 70 kinds', (t) =>
  assertCostOfKinds(t, 4, 70))

test('moves the states of all other kinds at once, while the close of one kind hangs', async (t) => {
  const service = await ManyKinds.start(t, 3, [{ ...IN_MEMORY, close: never }, IN_MEMORY, IN_MEMORY])
  const { scene } = service
  const [a, b] = scene.nodes
  await service.expect(a, 1, 20)
  const drained = b.cluster.drain()
  await scene.sim.advance('1s')
  b.block()
  await service.expect(a, 2, 20, 1)
  b.unblock()
  assert.match(`${(await scene.sim.settled(drained)).error}`, /of the kind "kind-0" were not saved or moved/)
})

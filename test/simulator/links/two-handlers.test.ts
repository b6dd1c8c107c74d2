import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scene } from './job-scene.ts'

test('a request or job that finds two handlers goes to the first, with one warning for each topic', async (t) => {
  const { sim, a, b, warnings } = await scene(t, {}, 2)
  for (const topic of ['limit', '제한'])
    for (const name of ['first', 'second']) b.subscribe(topic, () => name)
  for (let round = 0; round < 2; round++) {
    assert.equal((await sim.settled(a.request('n2', 'limit'))).text(), 'first')
    assert.equal((await sim.settled(a.requestAny('제한'))).text(), 'first')
    await sim.advance('11m')
  }
  assert.equal(warnings.length, 2)
  assert.match(warnings[0], /^topic "limit" has several handlers/)
  assert.match(warnings[1], /^topic "제한" has several handlers/)
})

test('published messages, iterators, filtered handlers and a replaced handler cause no warning', async (t) => {
  const { sim, a, b, warnings } = await scene(t, {}, 2)
  const replaced = b.subscribe('limit', () => 'old')
  b.subscribe('limit', () => 'new')
  b.subscribe('limit', () => 'filtered', { subject: 'api' })
  b.messages('limit')
  await sim.settled(a.subscribers('limit'))
  await sim.settled(a.publish('limit', ''))
  await sim.advance(100)
  replaced.close()
  assert.equal((await sim.settled(a.request('n2', 'limit'))).text(), 'new')
  await sim.advance(100)
  assert.deepEqual(warnings, [])
})

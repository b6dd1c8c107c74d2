import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Fetched, Merge } from '../../../../src/socket-io/replay/merge.ts'
import { assertNoActiveTimer, broadcast, peer, virtualTime } from './scene.ts'

function scene() {
  const [ran, errors, closed] = [[] as string[], [] as unknown[], new AbortController()]
  const merge = new Merge({
    signal: closed.signal,
    run(_, { text }) {
      if (text === 'throws') throw new Error('a bug')
      ran.push(text)
    },
    onListenerError: (error) => errors.push(error),
  })
  return { merge, ran, errors, closed }
}

function fetched(text: string, ageMs: number): Fetched {
  return { from: peer('web'), decoded: broadcast(text), time: { at: performance.now() - ageMs, date: 0 } }
}

test('runs what arrives within two seconds by its times, and equal times in the order of their sender', async (t) => {
  const sim = await virtualTime(t)
  const { merge, ran } = scene()
  const first = merge.add([fetched('2', 8_000), fetched('4', 2_000), fetched('5', 2_000)])
  await sim.advance(1_990)
  const second = merge.add([fetched('1', 10_000), fetched('3', 6_000)])
  assert.deepEqual(ran, [])
  await sim.advance(11)
  assert.deepEqual(ran, ['1', '2', '3', '4', '5'])
  await Promise.all([first, second])
  await sim.settled(merge.add([fetched('next round', 20_000)]))
  assert.deepEqual(ran.slice(5), ['next round'])
})

test('waits no longer than the oldest operation is old, and not at all for none', async (t) => {
  const sim = await virtualTime(t)
  const { merge, ran } = scene()
  await merge.add([])
  void merge.add([fetched('old', 50), fetched('new', 1)])
  await sim.advance(45)
  assert.deepEqual(ran, [])
  await sim.advance(6)
  assert.deepEqual(ran, ['old', 'new'])
})

test('continues after a listener has thrown', async (t) => {
  const sim = await virtualTime(t)
  const { merge, ran, errors } = scene()
  await sim.settled(merge.add([fetched('throws', 2), fetched('later', 1)]))
  assert.deepEqual([ran, errors], [['later'], [new Error('a bug')]])
})

test('keeps no process alive, and at a close releases its callers without running anything', async () => {
  const { merge, ran, closed } = scene()
  let added: Promise<void> | undefined
  await assertNoActiveTimer(() => (added = merge.add([fetched('late', 5_000)])))
  closed.abort()
  await added
  assert.deepEqual(ran, [])
})

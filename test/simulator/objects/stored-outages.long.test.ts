/** Stored objects while their storage is down, and while a holder hangs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countOf, KEYS, keysOf } from './scene.ts'
import { startStored } from './stored.ts'

const MAX_OUTAGE_CALLS = 4_096
const TIMEOUT_MS = 15_000

test('in a minute of outage, 4,096 calls wait, the others fail at once, and none is lost', async (t) => {
  const { scene, sim, storage, gateways } = await startStored(t, 2, 1)
  const [gateway] = gateways
  const keys = keysOf(200)
  await scene.expect(gateway, 1, keys.slice(0, 100))
  const ended: { outcome: unknown; tookMs: number }[] = []
  let [sent, mostWaiting] = [0, 0]
  storage.isDown = true
  // 20 calls a second, and a burst near the end.
  for (let step = 0; step < 600; step++) {
    mostWaiting = Math.max(mostWaiting, sent - ended.length)
    for (let i = 0; i < (step >= 550 && step < 560 ? 450 : 2); i++) {
      const sentAt = Date.now()
      const call = scene.call(gateway, keys[sent++ % keys.length])
      void call.then((outcome) => ended.push({ outcome, tookMs: Date.now() - sentAt }))
    }
    await sim.advance(100)
  }
  assert.ok(ended.every(({ outcome }) => typeof outcome !== 'number'))
  const attempts = await scene.metric('links.requests.sent')
  storage.isDown = false
  await sim.until(() => ended.length === sent, '3s')

  const outcomes = ended.map(({ outcome }) => outcome)
  const confirmed = outcomes.filter((outcome) => typeof outcome === 'number').length
  const unknown = countOf(outcomes, 'timeout, may have run')
  const atOnce = ended.filter(({ outcome, tookMs }) => outcome === 'timeout' && tookMs < 100).length
  t.diagnostic(JSON.stringify({ sent, confirmed, unknown, atOnce, mostWaiting, attempts }))
  assert.equal(confirmed + unknown + countOf(outcomes, 'timeout'), sent)
  assert.ok(unknown <= 4, 'only the calls that have found the outage have run')
  assert.ok(mostWaiting >= MAX_OUTAGE_CALLS && mostWaiting <= MAX_OUTAGE_CALLS + unknown, `${mostWaiting}`)
  assert.ok(atOnce > 0 && confirmed > 3_000)
  assert.ok(ended.every(({ tookMs }) => tookMs <= TIMEOUT_MS + 100))
  assert.ok(attempts < 10 * sent, `${attempts} attempts`)

  const counts = await scene.callAll(gateway, keys, 'read')
  assert.equal(
    counts.reduce((sum: number, count) => sum + Number(count), 0),
    100 + confirmed + unknown,
  )
  assert.equal(scene.warnings.filter((line) => line.includes('Calls wait until it is back')).length, 2)
  for (const gauge of ['storage-down', 'storage-waits', 'waiting'])
    assert.equal(await scene.metric(`objects.${gauge}`), 0)

  storage.isDown = true
  const again = Promise.all(keys.map((key) => scene.call(gateway, key)))
  await sim.advance('2s')
  storage.isDown = false
  assert.ok((await sim.settled(again)).every(Number.isInteger), 'the places are free again')
})

test('with lost responses, each call is stored at most once, and each confirmed one exactly once', async (t) => {
  const { scene, storage, holders } = await startStored(t, 2)
  await scene.expect(holders[0], 1)
  storage.responseLoss = 0.5
  for (let count = 2; count <= 20; count++) await scene.expect(holders[count % 2], count)
  assert.ok((await scene.metric('objects.failures', 'storage')) > 5)
})

const CALLERS = [
  { name: 'another holder', holders: 3, gateways: 0 },
  { name: 'the only other holder', holders: 2, gateways: 0 },
  { name: 'one of two gateways', holders: 3, gateways: 2 },
  { name: 'a gateway of two holders', holders: 2, gateways: 1 },
]

for (const { name, ...size } of CALLERS)
  for (const [hang, resume] of [
    ['block', 'unblock'],
    ['pause', 'resume'],
  ] as const)
    test(`the keys of a holder are served within 10 s of its ${hang}(), for ${name}`, async (t) => {
      const { scene, sim, holders, gateways } = await startStored(t, size.holders, size.gateways)
      const caller = gateways[0] ?? holders[0]
      const hung = holders[1]
      const owners = await scene.holdersOf(caller)
      assert.ok(owners.includes(hung.name))
      await sim.advance('10s')
      hung[hang]()
      const hungAt = Date.now()
      const servedAfter = new Map<string, number>()
      const confirmed = new Map(KEYS.map((key) => [key, [1]]))
      const calls: Promise<unknown>[] = []
      for (let step = 0; step < 24; step++) {
        for (const key of KEYS)
          calls.push(
            scene.call(caller, key).then((count) => {
              if (typeof count !== 'number') return
              if (!servedAfter.has(key)) servedAfter.set(key, Date.now() - hungAt)
              confirmed.get(key)?.push(count)
            }),
          )
        await sim.advance(500)
      }
      const slowest = Math.max(...KEYS.map((key) => servedAfter.get(key) ?? Number.POSITIVE_INFINITY))
      assert.ok(slowest <= 10_000, `the last key was served after ${slowest} ms`)

      await sim.settled(Promise.all(calls))
      hung[resume]()
      await sim.advance('15s')
      const counts = await scene.callAll(hung, KEYS, 'read')
      for (const [i, seen] of [...confirmed.values()].entries()) {
        assert.equal(new Set(seen).size, seen.length, `a count was confirmed twice: ${seen}`)
        assert.ok(Number(counts[i]) >= Math.max(...seen), `${counts[i]} is stored after ${seen}`)
      }
      assert.deepEqual(await scene.holdersOf(caller), owners)
    })

for (const { name, ...size } of CALLERS)
  test(`a single call of ${name} is enough to move the keys of a blocked holder`, async (t) => {
    const { scene, sim, holders, gateways } = await startStored(t, size.holders, size.gateways)
    const caller = gateways[0] ?? holders[0]
    const owners = await scene.holdersOf(caller)
    const [first, ...others] = KEYS.filter((_, i) => owners[i] === holders[1].name)
    await sim.advance('10s')
    holders[1].block()
    void scene.call(caller, first)
    await sim.advance('9s')
    assert.deepEqual(
      new Set(await scene.callAll(caller, others, undefined, { timeout: 1_000 })),
      new Set([2]),
    )
  })

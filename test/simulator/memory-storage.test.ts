/** The storage of simulations, and its faults. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { memoryStorage, type Program, simulate } from 'folkmoot/simulator'
import { change, dueKeys, statesOf, store, testStorageContract } from '../support/objects/storage-contract.ts'

async function simulation(t: TestContext, program?: Program) {
  const sim = await simulate({ nodes: program === undefined ? 0 : 1, program })
  t.after(() => sim.end())
  return sim
}

test('keeps the contract of a storage in virtual time', async (t) => {
  const sim = await simulation(t)
  await testStorageContract(t, memoryStorage(), (running) => sim.settled(running))
})

test('works outside a simulation, and shares no bytes with its callers', async () => {
  const storage = memoryStorage()
  const bytes = Buffer.from([1])
  const storing = store(storage, 'kind', change('key', undefined, bytes))
  bytes.fill(2)
  await storing
  const [row] = await storage.read('kind', ['key'], true)
  Object(row).state.fill(3)
  assert.deepEqual(await statesOf(storage, 'kind', 'key'), [new Uint8Array([1])])
})

test('applies a write after half of the delay, and responds after all of it', async (t) => {
  const [sim, storage] = [await simulation(t), memoryStorage()]
  storage.delay = 1_000
  const storing = store(storage, 'kind', change('key', undefined, '1'))
  storage.delay = 2
  await sim.advance(498)
  assert.deepEqual(await sim.settled(statesOf(storage, 'kind', 'key')), [undefined])
  assert.deepEqual(await sim.settled(statesOf(storage, 'kind', 'key')), ['1'])
  await sim.settled(storing)
  assert.equal(sim.now, 1_000)
})

test('runs no call while it is down, and keeps its rows', async (t) => {
  const [sim, storage] = [await simulation(t), memoryStorage()]
  const version = await sim.settled(store(storage, 'kind', change('key', undefined, '1')))
  storage.isDown = true
  const notRun = { code: 'ERR_STORE_UNAVAILABLE', mayHaveRun: false }
  await assert.rejects(sim.settled(store(storage, 'kind', change('key', version, '2'))), notRun)
  await assert.rejects(sim.settled(statesOf(storage, 'kind', 'key')), notRun)
  await assert.rejects(sim.settled(dueKeys(storage, ['kind'])), notRun)
  storage.isDown = false
  assert.deepEqual(await sim.settled(statesOf(storage, 'kind', 'key')), ['1'])
})

test('loses the responses of a share of the writes, which all apply', async (t) => {
  const [sim, storage] = [await simulation(t), memoryStorage()]
  storage.responseLoss = 0.25
  const keys = Array.from({ length: 400 }, (_, i) => String(i))
  const writes = keys.map((key) => store(storage, 'kind', change(key, undefined, key)))
  const failures = (await sim.settled(Promise.allSettled(writes))).filter((one) => one.status === 'rejected')
  assert.ok(failures.length > 60 && failures.length < 140, `${failures.length} were lost`)
  for (const { reason } of failures)
    assert.deepEqual([reason.code, reason.mayHaveRun], ['ERR_STORE_UNAVAILABLE', undefined])
  assert.deepEqual(await sim.settled(statesOf(storage, 'kind', ...keys)), keys)
})

for (const fault of ['pause', 'kill'] as const)
  for (const responseLoss of [0, 1])
    test(`applies a write after a ${fault} of its process, with a response loss of ${responseLoss}`, async (t) => {
      const storage = Object.assign(memoryStorage(), { delay: 60_000, responseLoss })
      let hasSettled = false
      const sim = await simulation(t, async () => {
        await Promise.allSettled([store(storage, 'kind', change('key', undefined, '1'))])
        hasSettled = true
      })
      sim.nodes[0][fault]()
      storage.delay = 2
      assert.deepEqual(await sim.settled(statesOf(storage, 'kind', 'key')), [undefined])
      await sim.advance('2m')
      assert.deepEqual(await sim.settled(statesOf(storage, 'kind', 'key')), ['1'])
      assert.equal(hasSettled, false)
      if (fault === 'kill') return
      sim.nodes[0].resume()
      await sim.until(() => hasSettled, 1)
    })

/** What a process reports about the calls that it makes, and when that ends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { INTERNALS } from '../../../src/cluster/internals.ts'
import { type CounterOptions, IN_MEMORY, KEYS, never, Scene } from './scene.ts'
import { startStored } from './stored.ts'

const kindOf = ({ cluster }: SimulatedProcess) =>
  cluster[INTERNALS].objectHooks.kinds.get('counters') ?? assert.fail()
const troubleOf = (node: SimulatedProcess) => kindOf(node).summary().trouble ?? ''

test('a gateway reports an outage at once, counts its failed calls, and needs one response of each holder', async (t) => {
  const { scene, sim, storage, gateways } = await startStored(t, 2, 1)
  const [gateway] = gateways
  const holders = await scene.holdersOf(gateway)
  storage.isDown = true
  const calls = Promise.all([...KEYS, 'a', 'b', 'c', 'd', 'e', 'f'].map((key) => scene.call(gateway, key)))
  await sim.advance('3s')
  assert.match(troubleOf(gateway), /^The storage is unavailable\. .* has reported it\. Check/)
  await sim.settled(calls)
  assert.match(
    troubleOf(gateway),
    /^The storage is unavailable\. .* 36 call\(s\) of this process have failed/,
  )
  const [finding, ...others] = await sim.settled(kindOf(gateway).findings())
  assert.equal(finding.level, 'problem')
  assert.match(finding.text, /^the storage cannot be used: .* 36 call\(s\)/)
  assert.deepEqual(others, [])

  storage.isDown = false
  await sim.advance('5s')
  await scene.callAll(gateway, [KEYS[0]])
  assert.match(troubleOf(gateway), /^The storage is unavailable \(last seen 5 s ago\)\. /)
  await scene.callAll(gateway, [KEYS[holders.findIndex((name) => name !== holders[0])]])
  assert.equal(troubleOf(gateway), '')
})

test('an outage ends with the repeat that succeeds, and each call counts as one request', async (t) => {
  const { scene, sim, storage, gateways } = await startStored(t, 1, 1)
  const [gateway] = gateways
  const before = await scene.metric('links.requests.received')
  storage.isDown = true
  const calls = Promise.all(KEYS.map((key) => scene.call(gateway, key)))
  await sim.advance('5s')
  assert.notEqual(troubleOf(gateway), '')
  storage.isDown = false
  assert.deepEqual(new Set(await sim.settled(calls)), new Set([1]))
  assert.equal(troubleOf(gateway), '')
  assert.equal((await scene.metric('links.requests.received')) - before, KEYS.length)
})

test('a request that arrives too late counts as an overload, except in an outage', async (t) => {
  const { scene, sim, storage, gateways, holders } = await startStored(t, 1, 1)
  /** Resolves with the number of requests that have counted as refused. */
  async function callLate(): Promise<number> {
    holders[0].block()
    const calls = Promise.all(KEYS.map((key) => scene.call(gateways[0], key, '', { timeout: 1_000 })))
    await sim.advance(1_100)
    holders[0].unblock()
    await sim.settled(calls)
    return scene.metric('links.requests.refused')
  }
  storage.isDown = true
  await scene.callAll(gateways[0], ['방'], '', { timeout: 500 })
  assert.equal(await callLate(), 0)
  storage.isDown = false
  await scene.callAll(gateways[0], ['방'])
  assert.ok((await callLate()) > 0)
})

test('other failures are a warning for a minute, or until their keys respond', async (t) => {
  const handle: CounterOptions['handle'] = (_, message) =>
    message.text() === 'hang' ? never() : assert.fail('the error of a method')
  const scene = await Scene.start(t, 2, (name) =>
    name === 'n1' ? {} : { open: IN_MEMORY.open, save() {}, handle, concurrency: 10 },
  )
  const { sim } = scene
  const [gateway, holder] = scene.nodes
  const hang = (node: SimulatedProcess, keys: string[]) => scene.callAll(node, keys, 'hang', { timeout: 100 })
  const before = await scene.metric('links.requests.received')
  await scene.callAll(gateway, ['one'])
  assert.equal(troubleOf(gateway), '')
  assert.equal((await scene.metric('links.requests.received')) - before, 1)

  await hang(holder, ['own'])
  assert.equal(troubleOf(holder), '')
  await hang(gateway, ['one', '둘'])
  assert.match(troubleOf(gateway), /^Calls have failed at a holder\. .* 2 call\(s\) .* at "n2" with timeout/)
  assert.doesNotMatch(troubleOf(gateway), /둘/)
  const [{ level, text }] = await sim.settled(kindOf(gateway).findings())
  assert.equal(level, 'warning')
  assert.match(text, /Key "(one|둘)"/)
  await scene.callAll(gateway, ['one'])
  assert.notEqual(troubleOf(gateway), '')
  await scene.callAll(gateway, ['둘'])
  assert.equal(troubleOf(gateway), '')

  await hang(gateway, ['three'])
  await sim.advance('4s')
  assert.doesNotMatch(troubleOf(gateway), /ago/)
  await sim.advance('55s')
  assert.match(troubleOf(gateway), /^Calls have failed at a holder \(last seen 59 s ago\)\. .* 1 call\(s\)/)
  assert.match((await sim.settled(kindOf(gateway).findings()))[0].text, / \(last seen 59 s ago\)$/)
  await sim.advance('2s')
  assert.equal(troubleOf(gateway), '')
})

test('a holder shows the age of its last failed write, and the fault of its setup', async (t) => {
  const { scene, sim, storage, holders } = await startStored(t, 1)
  const [holder] = holders
  storage.write = async (_, changes) => changes.map(() => new Error('the row is too large'))
  for (const key of ['one', '둘']) {
    await scene.callAll(holder, [key])
    assert.match(troubleOf(holder), /^Writes to the storage fail\. /)
    await sim.advance('30s')
    assert.match(troubleOf(holder), /^Writes to the storage fail \(last seen (29|30) s ago\)\. /)
  }
  Object.assign(storage, { problem: 'The trigger is missing.' })
  assert.match(troubleOf(holder), /^The storage is not set up .* The trigger is missing\. Repair/)
})

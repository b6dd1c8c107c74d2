/** A key stays with its process of a share for as long as that runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type LinkProcess, LinkWorld } from '../../../support/link-world.ts'
import { numbers, resultOf } from '../scene.ts'

async function share() {
  const world = new LinkWorld()
  const caller = world.add('caller')
  const { host } = world.add('web', { share: 'web' })
  const processes = [host.processes[0], host.attach(), host.attach()]
  for (const [i, one] of processes.entries()) one.subscribe('who', () => String(i))
  const owners = async (from: LinkProcess = caller) => {
    const requests = numbers(30).map((key) => from.request('web', 'who', '', { key }))
    const results = await world.outcome(Promise.all(requests.map((one) => one.then(resultOf, resultOf))))
    assert.ok(Array.isArray(results))
    return results
  }
  const before = await owners()
  assert.equal(new Set(before).size, 3)
  const without = (owner: string, result: string) => before.map((one) => (one === owner ? result : one))
  return { world, host, processes, owners, before, without }
}

test('keeps the keys of a process that is blocked during a take-over', async () => {
  const { world, host, processes, owners, before, without } = await share()
  host.tell({
    type: 'link-share',
    processes: processes.map(({ processIndex, id }, i) => ({
      processIndex: i === 2 ? undefined : processIndex,
      id,
      hasLeft: false,
    })),
  })
  await world.run(7_000)
  assert.deepEqual(await owners(), without('2', 'unreachable'))
  host.share()
  await world.run(100)
  assert.deepEqual(await owners(), before)
})

test('keeps the keys of a blocked process for a caller that has never reached it', async () => {
  const { world, processes, owners, without } = await share()
  processes[2].block()
  assert.deepEqual(await owners(world.add('other')), without('2', 'timeout'))
})

test('gives no keys to a new process before it subscribes', async () => {
  const { world, host, owners, before } = await share()
  const added = host.attach()
  added.block()
  await world.run(100)
  assert.deepEqual(await owners(), before)
  added.unblock()
  await world.run(100)
  assert.deepEqual(await owners(), before)
})

test('never says no-subscriber for a key that went to a process with unknown topics', async () => {
  const { world, host, owners, before } = await share()
  const other = world.add('other')
  const added = host.attach()
  added.block()
  world.schedule.at(world.now + 2_000, () => added.unblock())
  const results = await owners(other)
  assert.ok(results.includes('unreachable'))
  assert.deepEqual(
    results.map((result, i) => (result === 'unreachable' ? before[i] : result)),
    before,
  )
  assert.deepEqual(await owners(other), before)
})

/** Faults that need real processes. No process that has objects at stake crashes, so no state may be lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { DETECTING, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { freeze, kill } from '../../support/processes/child-process.ts'
import { CounterService, expectCount, type Instance, untilListed } from './counters-service.ts'

/** Calls each key twice, and returns those that these processes hold. */
async function keysAt(caller: Instance, holders: readonly Instance[]): Promise<string[]> {
  await expectCount(caller, 'kept', 1)
  const outcomes = await expectCount(caller, 'kept', 2)
  const keys = outcomes
    .filter(({ pid }) => holders.some(({ child }) => child.pid === pid))
    .map(({ key }) => key)
  assert.ok(keys.length > 0)
  return keys
}

/** The others open these keys without their states, and then the frozen processes go on. */
async function openCopiesAndThaw(
  caller: Instance,
  member: string,
  frozen: readonly Instance[],
  keys: string[],
) {
  await eventually(
    'the member has failed',
    async () => (await caller.calls.call('statusOf', member)) === 'failed',
  )
  await expectCount(caller, 'kept', 1, keys)
  for (const { child } of frozen) child.kill('SIGCONT')
}

async function untilDropped(holders: readonly Instance[], copies: number): Promise<void> {
  await eventually('each key has one copy', async () => {
    const counts = await Promise.all(holders.map(({ calls }) => calls.call('metric', 'duplicates')))
    return counts.flat().reduce((sum, count) => sum + count, 0) >= copies
  })
}

test('keeps the states of an instance that was stopped until it was declared failed', async (t) => {
  const service = new CounterService(t, DETECTING)
  const other = await service.start('other')
  const stopped = await service.start('stopped')
  await untilListed([other, stopped], 2)
  const keys = await keysAt(other, [stopped])
  await freeze(stopped.child)
  await openCopiesAndThaw(other, 'stopped', [stopped], keys)
  await untilDropped([other, stopped], keys.length)
  await expectCount(other, 'kept', 3, keys)
})

test('keeps the states of the other processes of a share whose host process crashes', async (t) => {
  const service = new CounterService(t, DETECTING)
  const options = { share: folderOf(t, 'share-') }
  const others = [await service.start('one'), await service.start('two')]
  const host = await service.start('shared', { options })
  const guests = await Promise.all([1, 2].map(() => service.start('shared', { options })))
  await untilListed([...others, host, ...guests], 5)
  const keys = await keysAt(others[0], guests)
  // Otherwise a guest can become the host before any call has arrived.
  await Promise.all(guests.map(({ child }) => freeze(child)))
  await kill(host.child)
  await openCopiesAndThaw(others[0], 'shared', guests, keys)
  await untilDropped([...others, ...guests], keys.length)
  await expectCount(others[0], 'kept', 3, keys)
})

test('opens all keys beside a member of another service behind a firewall', {
  skip: withoutNamespaces,
}, async (t) => {
  const service = new CounterService(t, LOAD_TOLERANT)
  const network = new VirtualNetwork(t)
  const [first, second, third] = [network.add(), network.add(), network.add()]
  network.drop({ from: third, to: second, protocol: 'tcp' })
  const gateway = await service.start('gateway', { role: 'caller', machine: first })
  await service.start('billing', { role: 'other service', machine: second })
  await service.start('holder', { machine: third })
  const startedAt = performance.now()
  await expectCount(gateway, 'kept', 1)
  // The simulator tests the limit of 15 s.
  t.diagnostic(`after ${Math.round(performance.now() - startedAt)} ms`)
})

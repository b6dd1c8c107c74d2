import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { CounterService, expectCount, type Instance, KEYS, untilListed } from './counters-service.ts'

test(`opens and moves objects beside a member of ${PREVIOUS_RELEASE}`, {
  skip: withoutReleased,
}, async (t) => {
  const library: { Cluster: typeof Cluster } = await import(releasedLibrary())
  const common = { bind: '127.0.0.1:0', threads: 'none', leavePropagateDelay: 10 } as const
  const old = await library.Cluster.create({ ...LOAD_TOLERANT, ...common, nodeName: 'old' })
  t.after(() => old.shutdown())
  const start = async (nodeName: string) => {
    const cluster = await tolerantMember(t, { ...common, nodeName, seeds: [addressOf(old)] })
    const counters = objects<{ count: number }, number>(cluster, 'counters', {
      open: ({ state = 0 }) => ({ count: state }),
      handle: (counter) => ++counter.count,
      keep: ({ count }) => count,
    })
    const callAll = () => Promise.all(KEYS.map(async (key) => (await counters.request(key)).json()))
    return { cluster, callAll: async () => [...new Set(await callAll())] }
  }
  const first = await start('first')
  assert.deepEqual(await first.callAll(), [1])
  const second = await start('second')
  assert.deepEqual(await second.callAll(), [2])
  assert.equal((await old.drain()).how, 'done')
  assert.equal((await first.cluster.drain()).how, 'done')
  assert.deepEqual(await second.callAll(), [3])
  assert.equal((await second.cluster.drain()).how, 'done')
})

test(`throws at once for a Cluster of ${PREVIOUS_RELEASE}, and the other way round`, {
  skip: withoutReleased,
}, async (t) => {
  const library: { Cluster: typeof Cluster } = await import(releasedLibrary())
  const addOn: { objects: typeof objects } = await import(new URL('objects.js', releasedLibrary()).href)
  const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'none' } as const
  const old = await library.Cluster.create(options)
  t.after(() => old.shutdown())
  const current = await tolerantMember(t, options)
  const error = { code: 'ERR_INVALID_ARGUMENT', message: /the copy of folkmoot that created this Cluster/ }
  assert.throws(() => objects(old, 'counters'), error)
  assert.throws(() => addOn.objects(current, 'counters'), error)
})

test(`upgrades from ${PREVIOUS_RELEASE} and back under traffic, and loses no call and no state`, {
  skip: withoutReleased,
}, async (t) => {
  const service = new CounterService(t, LOAD_TOLERANT)
  const previous = releasedLibrary()
  const callers = [
    await service.start('old caller', { role: 'caller', release: previous }),
    await service.start('new caller', { role: 'caller' }),
  ]
  const holders: Instance[] = []
  /** The processes that have served each kind. */
  const served = { kept: new Set<unknown>(), saved: new Set<unknown>() }
  let isRunning = true
  let rounds = 0

  async function sendTraffic(): Promise<void> {
    for (; isRunning; await sleep(50)) {
      const count = ++rounds
      const calls = (['kept', 'saved'] as const).map(async (kind) => {
        for (const { pid } of await expectCount(callers[count % 2], kind, count)) served[kind].add(pid)
      })
      await Promise.all(calls)
    }
  }

  async function addHolder(name: string, release: string | undefined): Promise<void> {
    const holder = await service.start(name, { release })
    holders.push(holder)
    const hasServed = () => Object.values(served).every((pids) => pids.has(holder.child.pid))
    if (rounds > 0) await eventually(`${name} has served both kinds`, hasServed)
  }

  async function deploy(): Promise<void> {
    for (const [i, release] of [undefined, undefined, previous, previous].entries()) {
      await addHolder(`holder ${i + 3}`, release)
      assert.equal(await holders.shift()?.calls.call('drain'), 'done')
    }
    const last = rounds + 2
    await eventually('both callers have called again', () => rounds > last)
  }

  await Promise.all([addHolder('holder 1', previous), addHolder('holder 2', previous)])
  await untilListed([...callers, ...holders], 2)
  await Promise.all([sendTraffic(), deploy().finally(() => (isRunning = false))])
  t.diagnostic(`${2 * KEYS.length * rounds} calls`)
})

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
import { PATIENT } from './instance.ts'

interface Box {
  value: unknown
}

test(`holds and moves objects with a Cluster of ${PREVIOUS_RELEASE}, and the other way round`, {
  skip: withoutReleased,
}, async (t) => {
  const library: { Cluster: typeof Cluster } = await import(releasedLibrary())
  const addOn: { objects: typeof objects } = await import(new URL('objects.js', releasedLibrary()).href)
  const common = { bind: '127.0.0.1:0', threads: 'none', leavePropagateDelay: 10 } as const
  const kind = { initial: { count: 0 }, methods: { add: (counter: { count: number }) => ++counter.count } }
  const addToAll = async (counters: ReturnType<typeof hold>) =>
    new Set(await Promise.all(KEYS.map((key) => counters.get(key).add())))
  const hold = (create: typeof objects, cluster: Cluster) => create(cluster, 'counters', kind)

  const old = await library.Cluster.create({ ...LOAD_TOLERANT, ...common, nodeName: 'old' })
  t.after(() => old.shutdown())
  assert.deepEqual(await addToAll(hold(objects, old)), new Set([1]))
  const current = await tolerantMember(t, { ...common, nodeName: 'current', seeds: [addressOf(old)] })
  const counters = hold(addOn.objects, current)
  assert.deepEqual(await addToAll(counters), new Set([2]))
  assert.equal((await old.drain()).how, 'done')
  assert.deepEqual(await addToAll(counters), new Set([3]))
  assert.equal((await current.drain()).how, 'done')
})

test(`exchanges Dates in calls, streams and watches with a member of ${PREVIOUS_RELEASE}, in both directions`, {
  skip: withoutReleased,
}, async (t) => {
  const library: { Cluster: typeof Cluster } = await import(releasedLibrary())
  const addOn: { objects: typeof objects } = await import(new URL('objects.js', releasedLibrary()).href)
  const common = { bind: '127.0.0.1:0', threads: 'none', leavePropagateDelay: 10 } as const
  const old = await library.Cluster.create({ ...LOAD_TOLERANT, ...common, nodeName: 'old' })
  t.after(() => old.shutdown())
  const current = await tolerantMember(t, { ...common, nodeName: 'current', seeds: [addressOf(old)] })
  const initial: Box = { value: null }
  const methods = {
    echo: (_: Box, value: unknown) => value,
    put: (box: Box, value: unknown) => void Object.assign(box, { value }),
    read: (box: Box) => box,
    async *parts(box: Box) {
      yield box.value
      yield box
    },
  }
  const ofOld = addOn.objects(old, 'of-old', { initial, methods })
  const ofCurrent = objects(current, 'of-current', { initial, methods })
  const callers = [
    objects<typeof ofOld>(current, 'of-old'),
    addOn.objects<typeof ofCurrent>(old, 'of-current'),
  ]
  const at = new Date(-1)
  const values = [at, [{ at, name: '민지' }], [at, '\x7f5'], new Map([[1, at]]), 'text ', undefined]
  for (const [i, kind] of [...callers, ofCurrent].entries()) {
    const key = `방 ${i}`
    const [box, watch] = [kind.get(key, PATIENT), kind.watch(key).read()]
    assert.deepEqual((await watch.next()).value, initial)
    for (const value of values) {
      assert.deepEqual(await box.echo(value), value)
      await box.put(value)
      // A holder keeps the text of a repeated read.
      for (let read = 0; read < 3; read++) assert.deepEqual(await box.read(), { value })
      assert.deepEqual((await watch.next()).value, { value })
      const parts: unknown[] = []
      for await (const part of kind.stream(key, PATIENT).parts()) parts.push(part)
      assert.deepEqual(parts, [value, { value }])
    }
    await watch.return?.()
  }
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

/** An owner caches its keys as the guide teaches. It is away while others write them, and then returns. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions, Resync } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { scaled } from '../../../support/scale.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }
const SEEDS = Array.from({ length: scaled(1) }, (_, i) => i + 1)

async function shop(t: TestContext, nodes: number, seed: number, options: ClusterOptions = {}) {
  let stored = 'old'
  /** Of all members. */
  const causes = new Set<string>()
  const program = (cluster: Cluster) => {
    const cache = new Map<string, string>()
    cluster.subscribe('get', (message) => {
      if (!cache.has(message.text())) cache.set(message.text(), stored)
      return cache.get(message.text())
    })
    cluster.on('owners-changed', () => {
      for (const key of cache.keys())
        if (cluster.owner(key, { tags: {} })?.name !== cluster.localMember().name) cache.delete(key)
    })
    cluster.on('resync', (event) => {
      cache.clear()
      for (const cause of event.causes) causes.add(cause)
    })
  }
  const sim = await simulate({ seed, nodes, program, options: { logger, ...options } })
  t.after(() => sim.end())
  await sim.advance('5s')
  const [caller, owner] = sim.nodes
  let key = 'cart'
  while (caller.cluster.owner(key, { tags: {} })?.name !== owner.name) key += '+'
  const isOwner = () => caller.cluster.owner(key, { tags: {} })?.name === owner.name
  const read = async ({ cluster } = caller) =>
    (await sim.settled(cluster.requestOwner(key, 'get', key, { tags: {} }))).text()
  await read()
  const resyncs: Resync[] = []
  owner.cluster.on('resync', (event) => resyncs.push(event))
  return {
    ...{ sim, caller, owner, resyncs, causes, read },
    keyMoved: () => sim.until(() => !isOwner()),
    /** Writes the key behind its owner's back, ends the absence, and reads the key from that owner. */
    async assertFreshAfter(comeBack: () => void): Promise<void> {
      stored = 'new'
      comeBack()
      await sim.until(isOwner)
      await sim.advance('10s')
      assert.equal(await read(), 'new')
    },
  }
}

const ONE_RESYNC = [{ type: 'resync', causes: ['events-lost'], members: undefined }]

for (const seed of SEEDS) {
  describe(`an owner serves no outdated value, with seed ${seed}`, () => {
    for (const [nodes, seconds] of [
      [2, 8],
      [3, 8],
      [5, 60],
    ]) {
      test(`after a freeze of ${seconds} s among ${nodes} members, with one event`, async (t) => {
        const { sim, owner, resyncs, keyMoved, assertFreshAfter } = await shop(t, nodes, seed)
        owner.pause()
        await sim.advance(seconds * 1_000)
        await keyMoved()
        await assertFreshAfter(() => owner.resume())
        assert.deepEqual(resyncs, ONE_RESYNC)
      })
    }

    for (const nodes of seed === 1 ? [5, 40] : [5]) {
      test(`after a lost network among ${nodes} members, with one event`, async (t) => {
        const { sim, owner, resyncs, keyMoved, assertFreshAfter } = await shop(t, nodes, seed)
        sim.partition([owner])
        await keyMoved()
        await assertFreshAfter(() => sim.heal())
        assert.deepEqual(resyncs, ONE_RESYNC)
      })
    }

    test('if its new tags override the verdict before it has received that', async (t) => {
      const { sim, owner, keyMoved, assertFreshAfter } = await shop(t, 5, seed)
      sim.partition([owner])
      await keyMoved()
      await sim.advance('3s')
      await assertFreshAfter(() => {
        sim.heal()
        void owner.cluster.setTags({ load: '1' })
      })
    })

    test('after its host has lost the network, with another member', async (t) => {
      const { sim, owner, keyMoved, assertFreshAfter } = await shop(t, 8, seed)
      sim.partition([owner, sim.nodes[2]])
      await keyMoved()
      await assertFreshAfter(() => sim.heal())
    })

    for (const direction of ['inbound', 'outbound']) {
      test(`after a loss of ${direction} packets, in which it has served itself`, async (t) => {
        const { sim, owner, read, keyMoved, assertFreshAfter } = await shop(t, 5, seed)
        for (const other of sim.nodes.filter((one) => one !== owner)) {
          if (direction === 'inbound') sim.cut(other, owner)
          else sim.cut(owner, other)
        }
        await keyMoved()
        await sim.advance('3s')
        await read(owner)
        await assertFreshAfter(() => sim.heal())
      })
    }

    for (const action of ['tag', 'fail'] as const) {
      test(`after a stall with the action ${action}`, async (t) => {
        const { sim, owner, resyncs, keyMoved, assertFreshAfter } = await shop(t, 5, seed, {
          hostStall: { after: 1_000, action },
        })
        owner.block()
        await keyMoved()
        await sim.advance('3s')
        await assertFreshAfter(() => owner.unblock())
        // The owner's own list shows the tag.
        assert.deepEqual(resyncs, action === 'tag' ? [] : ONE_RESYNC)
      })
    }

    for (const isMissed of [false, true]) {
      test(`after a forced leave that it has ${isMissed ? 'missed' : 'received'}`, async (t) => {
        const { sim, caller, owner, resyncs, keyMoved, assertFreshAfter } = await shop(t, 5, seed)
        sim.partition([owner])
        caller.cluster.forceLeave(owner.name).catch(() => undefined)
        await keyMoved()
        if (isMissed) await sim.advance('2s')
        await assertFreshAfter(() => sim.heal())
        assert.deepEqual(resyncs, ONE_RESYNC)
      })
    }
  })
}

describe('resync is not emitted', () => {
  test('for packet loss of 20%', async (t) => {
    const { sim, resyncs } = await shop(t, 5, 1)
    sim.weather = { loss: 0.2 }
    await sim.advance('2m')
    assert.deepEqual(resyncs, [])
  })

  test('for pauses of 2 s', async (t) => {
    const { sim, owner, resyncs } = await shop(t, 5, 1)
    for (let i = 0; i < 20; i++) {
      owner.pause()
      await sim.advance('2s')
      owner.resume()
      await sim.advance(3_100)
    }
    assert.deepEqual(resyncs, [])
  })

  for (const action of ['report', 'leave'] as const) {
    test(`for a blocked event loop with the action ${action}`, async (t) => {
      const { sim, owner, resyncs } = await shop(t, 3, 1, { hostStall: { after: 1_000, action } })
      owner.block()
      await sim.advance('20s')
      owner.unblock()
      await sim.advance('10s')
      assert.deepEqual(resyncs, [])
    })
  }

  test('for the failure of an earlier process with the same name', async (t) => {
    const { sim, owner, causes, keyMoved } = await shop(t, 5, 1)
    owner.kill()
    await keyMoved()
    await owner.restart()
    await sim.advance('10s')
    assert.deepEqual([...causes].sort(), ['connection', 'member-failed', 'member-join'])
  })
})

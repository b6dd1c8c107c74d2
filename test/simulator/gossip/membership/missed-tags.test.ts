/** A change of tags reaches every member soon after an outage that hid its gossip. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const MAX_DELAY_MS = 5_000

/** The periodic push/pull is too rare to help. */
async function scene(t: TestContext, nodes: number) {
  const sim = await simulate({ nodes, pool: 'formed', options: { pushPullInterval: 3_600_000 } })
  t.after(() => sim.end())
  await sim.advance('5s')
  const [sender, receiver] = sim.nodes
  let version = 0
  return {
    sim,
    sender,
    receiver,
    changeTags() {
      version += 1
      sender.cluster.setTags({ version: `${version}` }).catch(() => undefined)
    },
    async cutOff(node: typeof sender, ms: number) {
      sim.partition(
        [node],
        sim.nodes.filter((other) => other !== node),
      )
      await sim.advance(ms)
      sim.heal()
    },
    async assertKnownSoon() {
      await sim.advance(MAX_DELAY_MS)
      const stale = sim.nodes.filter(
        ({ cluster }) => cluster.member(sender.name)?.tags.version !== `${version}`,
      )
      assert.deepEqual(
        stale.map(({ name }) => name),
        [],
      )
    },
  }
}

for (const nodes of [3, 8, 36]) {
  for (const side of ['receiver', 'sender'] as const) {
    for (const ms of IS_FULL_MATRIX ? [900, 2_000, 4_000, 7_000] : [900, 7_000]) {
      test(`after an outage of the ${side} for ${ms} ms, among ${nodes}`, async (t) => {
        const cluster = await scene(t, nodes)
        cluster.changeTags()
        await cluster.cutOff(cluster[side], ms)
        await cluster.assertKnownSoon()
      })
    }
  }

  test(`after a second long outage, among ${nodes}`, async (t) => {
    const { sim, receiver, changeTags, cutOff, assertKnownSoon } = await scene(t, nodes)
    await cutOff(receiver, 3_000)
    await sim.advance('2s')
    changeTags()
    await cutOff(receiver, 7_000)
    await assertKnownSoon()
  })

  for (const ms of IS_FULL_MATRIX ? [7_000, 60_000] : [7_000]) {
    test(`after a host was suspended for ${ms} ms, among ${nodes}`, async (t) => {
      const { receiver, changeTags, cutOff, assertKnownSoon } = await scene(t, nodes)
      receiver.pause()
      changeTags()
      await cutOff(receiver, ms)
      receiver.resume()
      await assertKnownSoon()
    })
  }
}

for (const gap of [1_000, 2_000, 3_000]) {
  test(`after two short outages, ${gap} ms apart`, async (t) => {
    const { sim, receiver, changeTags, cutOff, assertKnownSoon } = await scene(t, 8)
    changeTags()
    await cutOff(receiver, 900)
    await sim.advance(gap)
    await cutOff(receiver, 900)
    await assertKnownSoon()
  })
}

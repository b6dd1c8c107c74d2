/** The tags `starting`, `draining` and `host-stalled` beside those of the application. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../../src/util/random.ts'

const tagsFile = '/tags.json'
const hostStall = { after: 1_000, action: 'tag' } as const
const never = new Promise(() => undefined)

async function scene(t: TestContext, options: ClusterOptions = {}, seed = 1) {
  const sim = await simulate({ nodes: 1, seed })
  t.after(() => sim.end())
  const warnings: string[] = []
  const warn = (text: string) => text.includes('tag') && warnings.push(text)
  const logger = { debug() {}, info() {}, warn, error() {} }
  const [node] = await sim.start(1, { tagsFile, logger, ...options })
  const peer = sim.nodes[0].cluster
  return {
    sim,
    node,
    warnings,
    seen: () => ({ ...peer.member(node.name)?.tags }),
    isReady: () => peer.members({ name: node.name, ready: true }).length === 1,
    saved: () => JSON.parse(new TextDecoder().decode(node.disk.read(tagsFile))),
  }
}

test('keeps draining through setTags(), and out of the tags file', async (t) => {
  const { sim, node, seen, saved, warnings } = await scene(t)
  const { cluster } = node
  void cluster.drain({ until: never })
  await sim.until(() => seen().draining === 'true')
  await sim.settled(cluster.setTags({ load: '1' }))
  assert.deepEqual(seen(), { load: '1', draining: 'true' })
  await sim.settled(cluster.setTags({ ...cluster.localMember().tags, load: '0' }))
  assert.deepEqual([seen(), saved(), warnings], [{ load: '0', draining: 'true' }, { load: '0' }, []])
})

test('becomes ready after a stall whose tag the application has copied', async (t) => {
  const { sim, node, seen, saved, isReady } = await scene(t, { hostStall })
  const { cluster } = node
  cluster.once('member-update', () => cluster.setTags({ ...cluster.localMember().tags, load: 'high' }))
  node.block()
  await sim.until(() => !isReady())
  node.unblock()
  await sim.until(() => isReady() && seen().load === 'high')
  assert.deepEqual(saved(), { load: 'high' })
})

test('starts ready from a tags file that has reserved tags', async (t) => {
  const { sim, node, seen, isReady } = await scene(t)
  const file =
    '{\n  "draining": "true",\n  "host-stalled": "true",\n  "role": "web",\n  "starting": "true"\n}'
  node.kill()
  node.disk.write(tagsFile, new TextEncoder().encode(file))
  await node.restart({ tagsFile })
  await sim.until(() => seen().role === 'web')
  assert.deepEqual([seen(), isReady()], [{ role: 'web' }, true])
})

test("warns once about an application's reserved tag, which counts but is not saved", async (t) => {
  const { sim, node, seen, saved, isReady, warnings } = await scene(t, { tags: { starting: 'true' } })
  const { cluster } = node
  assert.match(warnings.join(), /the tag starting is reserved/)
  await sim.settled(cluster.setTags({ ...cluster.localMember().tags, draining: 'true' }))
  assert.deepEqual([seen(), saved(), warnings.length], [{ starting: 'true', draining: 'true' }, {}, 2])
  const own = { starting: 'monday', draining: 'false' }
  await sim.settled(cluster.setTags(own))
  assert.deepEqual([seen(), saved(), isReady(), warnings.length], [own, own, true, 2])
})

test('changes nothing if the tags leave no room for a reserved one', async (t) => {
  const { sim, node, seen, saved } = await scene(t, { ready: false })
  await sim.settled(node.cluster.setTags({ a: '1' }))
  await assert.rejects(sim.settled(node.cluster.setTags({ a: 'x'.repeat(500) })), {
    code: 'ERR_TAGS_TOO_LARGE',
  })
  assert.deepEqual([seen(), saved()], [{ a: '1', starting: 'true' }, { a: '1' }])
})

for (let seed = 1; seed <= 12; seed++) {
  test(`shows the last tags and the true state after overlapping calls (seed ${seed})`, async (t) => {
    const { sim, node, seen, saved } = await scene(t, { ready: false, hostStall }, seed)
    const { cluster } = node
    const random = new SeededRandom(seed)
    let [step, isStarting, isDraining] = ['', true, false]
    const setTags = (copied: object) => {
      step += '.'
      void cluster.setTags({ ...copied, step })
    }
    setTags({})
    for (let i = 0; i < 12; i++) {
      const choice = random.below(10)
      if (choice < 3) setTags({})
      else if (choice < 7) setTags(cluster.localMember().tags)
      else if (choice === 7) {
        void cluster.setReady()
        isStarting &&= isDraining
      } else if (choice === 8) {
        void cluster.drain({ until: never, deadline: 600_000 })
        isDraining = true
      } else {
        node.block()
        await sim.advance('2s')
        node.unblock()
      }
      await sim.advance([0, 1, 5, 300][random.below(4)])
    }
    await sim.advance('10s')
    const state = { ...(isStarting && { starting: 'true' }), ...(isDraining && { draining: 'true' }) }
    assert.deepEqual([seen(), saved()], [{ step, ...state }, { step }])
  })
}

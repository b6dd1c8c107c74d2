/** `drain()` calls `until` when no other member routes work to this one any more. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'

async function scene(t: TestContext, options: ClusterOptions = {}) {
  const warnings: string[] = []
  const warn = (text: string) => text.startsWith('drain') && warnings.push(text)
  const logger = { debug() {}, info() {}, warn, error() {} }
  const sim = await simulate({ nodes: 4, options: { logger, ...options } })
  t.after(() => sim.end())
  await sim.advance('5s')
  const [leaver, ...peers] = sim.nodes
  const routes = (peer: SimulatedProcess) =>
    peer.isUp && peer.cluster.members({ name: leaver.name, ready: true }).length > 0
  /** Resolves with when `until` was called, and with the peers that still routed work here. */
  const drain = (deadline?: number) =>
    new Promise<{ after: number; routing: string[] }>((resolve) => {
      const startedAt = sim.now
      const until = () =>
        resolve({ after: sim.now - startedAt, routing: peers.filter(routes).map(({ name }) => name) })
      void leaver.cluster.drain({ until, deadline })
    })
  return { sim, peers, drain, warnings }
}

test('takes a few round trips and the time for calls in flight if all peers run', async (t) => {
  const { sim, drain, warnings } = await scene(t, { coalescePeriod: 9_000, quiescentPeriod: 8_000 })
  const { after, routing } = await sim.settled(drain())
  assert.deepEqual([routing, warnings], [[], []])
  assert.ok(after >= 250 && after < 300, `${after} ms`)
})

const DELAYS: Record<string, [stop: 'block' | 'pause', resume: 'unblock' | 'resume']> = {
  'whose main thread is blocked': ['block', 'unblock'],
  'whose process gets no CPU time': ['pause', 'resume'],
}

for (const [title, [stop, resume]] of Object.entries(DELAYS)) {
  for (const before of [0, 4_000]) {
    test(`waits for a peer ${title}, since ${before} ms`, async (t) => {
      const { sim, peers, drain, warnings } = await scene(t, { suspicionMult: 20 })
      peers[0][stop]()
      // These changes use up the credit of a blocked thread.
      for (let at = 0; at < before; at += 200) {
        void peers[1].cluster.setTags({ at: String(at) })
        await sim.advance(200)
      }
      const called = drain()
      await sim.advance('3s')
      peers[0][resume]()
      const { after, routing } = await sim.settled(called)
      assert.deepEqual([routing, warnings], [[], []])
      assert.ok(after >= 3_250 && after < 3_800, `${after} ms`)
    })
  }
}

test('gets every confirmation despite packet loss', async (t) => {
  const { sim, peers, drain, warnings } = await scene(t, { suspicionMult: 20 })
  sim.weather = { loss: 0.3 }
  for (const peer of peers) peer.block()
  const called = drain()
  await sim.advance('1500ms')
  for (const peer of peers) peer.unblock()
  assert.deepEqual([(await sim.settled(called)).routing, warnings], [[], []])
})

test('stops waiting for a peer that has failed', async (t) => {
  const { sim, peers, drain, warnings } = await scene(t)
  peers[0].kill()
  const { after } = await sim.settled(drain())
  assert.ok(after < 1_500, `${after} ms`)
  assert.deepEqual(warnings, [])
})

test('warns about a peer that hangs, and keeps most of the deadline for the work', async (t) => {
  for (const [deadline, limit] of [
    [600_000, 5_000],
    [8_000, 2_000],
  ]) {
    const { sim, peers, drain, warnings } = await scene(t)
    peers[0].block()
    const { after } = await sim.settled(drain(deadline))
    assert.ok(after >= limit && after < limit + 300, `${after} ms`)
    assert.match(warnings.join(), /not confirmed/)
    await sim.end()
  }
})

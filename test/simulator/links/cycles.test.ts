/** Handlers with `concurrency` that publish to each other make progress in a simulation too. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

test('finishes jobs that go round a cycle twice, while a publisher keeps feeding it', async (t) => {
  const [jobs, hops] = [1_200, 4]
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const send = (from: number, payload: Uint8Array) =>
    sim.nodes[from].cluster.publish(`step ${1 - from}`, payload, { name: sim.nodes[1 - from].name })
  let finished = 0
  for (const [i, { cluster }] of sim.nodes.entries()) {
    const handler = async ({ payload }: Message) => {
      await new Promise((resolve) => setTimeout(resolve, 1))
      if (++payload[0] < hops) await send(i, payload)
      else finished += 1
    }
    await sim.settled(cluster.subscribe(`step ${i}`, handler, { concurrency: 1 }).ready)
  }
  const feed = async () => {
    for (let i = 0; i < jobs; i++) await send(0, new Uint8Array(32_768))
  }
  void feed()
  await sim.advance('25s')
  assert.equal(finished, jobs)
})

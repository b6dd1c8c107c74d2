/** This file needs a process of its own, in which nothing has imported the adapter yet. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { Server } from 'socket.io'

async function virtualMsToStartSecondServer(): Promise<number> {
  const sim = await simulate({ seed: 1, nodes: 2 })
  try {
    const { createAdapter } = await import('folkmoot/socket.io')
    const [first, second] = sim.nodes.map(({ cluster }) => async () => {
      new Server().adapter(await createAdapter(cluster))
    })
    await sim.settled(first())
    const startedAt = performance.now()
    await sim.settled(second())
    return Math.round(performance.now() - startedAt)
  } finally {
    await sim.end()
  }
}

test('an adapter that was first imported during a simulation uses the timers of the next one', async () => {
  assert.equal(await virtualMsToStartSecondServer(), await virtualMsToStartSecondServer())
})

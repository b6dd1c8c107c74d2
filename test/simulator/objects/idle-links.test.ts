/** A holder that hangs while the other holders send it nothing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memoryStorage } from 'folkmoot/simulator'
import { IN_MEMORY, KEYS, Scene } from './scene.ts'

// Keep-alives come every 10 s, so the time of the hang among them must not matter.
for (const idle of ['11s', '14s', '17s'])
  test(`serves the stored keys of a hung holder within 10 s, after ${idle} without a call`, async (t) => {
    const storage = memoryStorage()
    const scene = await Scene.start(t, 4, (name) => (name === 'n1' ? {} : { ...IN_MEMORY, storage }))
    const [gateway, hung] = scene.nodes
    assert.ok((await scene.holdersOf(gateway)).includes(hung.name))
    await scene.sim.advance(idle)
    hung.block()
    await scene.callAll(gateway, KEYS, undefined, { timeout: 1_000 })
    await scene.sim.advance('8s')
    const counts = await scene.callAll(gateway, KEYS, undefined, { timeout: 1_000 })
    assert.deepEqual(new Set(counts.map((count) => typeof count)), new Set(['number']))
  })

/** The rate limiter of the recipes for objects, while an instance is away. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { simulate } from 'folkmoot/simulator'
import { writeRecipes } from '../../integration/docs/programs.ts'
import { programFolder } from '../../support/local.ts'

const folder = programFolder()
writeRecipes('object-recipes.md', folder)
const { limiter } = await import(pathToFileURL(join(folder, 'limiter.mjs')).href)
const USERS = Array.from({ length: 20 }, (_, i) => `민수 ${i}`)

test('the limiter responds within a second while a holder is paused, and keeps its counts', async (t) => {
  const limiters = new Map()
  const sim = await simulate({
    seed: 1,
    program: (cluster, { name }) =>
      void limiters.set(name, limiter(cluster, 'api', { limit: 1, windowMs: 3_600_000 })),
  })
  t.after(() => sim.end())
  const isAllowed = limiters.get('n1')
  const callAll = async () =>
    new Set(await sim.settled(Promise.all(USERS.map((user) => isAllowed(user).catch(() => 'failed')))))
  await sim.advance('2s')
  assert.deepEqual(await callAll(), new Set([true]))
  sim.nodes[2].pause()
  for (const endsAt = sim.now + 14_000; sim.now < endsAt; ) {
    const calledAt = sim.now
    assert.deepEqual(await callAll(), new Set([false, 'failed']))
    assert.ok(sim.now - calledAt <= 1_050, `after ${sim.now - calledAt} ms`)
  }
  sim.nodes[2].resume()
  await sim.advance('3s')
  assert.deepEqual(await callAll(), new Set([false]))
})

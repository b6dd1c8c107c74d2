/** One round of the scenario `service` on loopback. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkout } from '../support/checkout.ts'
import { IS_CI, SEED } from '../support/scale.ts'
import { play } from './play.ts'
import { isMet, lineOf } from './report.ts'
import { scenarioOf } from './scenarios/index.ts'

test('keeps tenants, payloads, memory and logs in order in a Fastify service', async (t) => {
  const result = await play(scenarioOf('service'), {
    seed: SEED,
    duration: 2_000,
    network: 'loopback',
    // Outside CI the bundle may be stale.
    build: IS_CI ? checkout : undefined,
  })
  assert.ok(result !== undefined)
  t.diagnostic(lineOf(result))
  assert.ok(isMet([result]), lineOf(result))
})

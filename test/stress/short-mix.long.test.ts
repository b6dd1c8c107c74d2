/**
 * A short mix of the stress scenarios on loopback: churn, traffic, push/pulls, malformed packets, a
 * kill and a restart, with a Serf agent if there is one.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { play } from './play.ts'
import { isMet, lineOf } from './report.ts'
import { scenarioOf } from './scenarios/index.ts'

test('meets every verdict in a short mix of all scenarios', async (t) => {
  const result = await play(scenarioOf('mix'), { seed: 7, duration: undefined, network: 'loopback' })
  assert.ok(result !== undefined)
  t.diagnostic(lineOf(result))
  assert.ok(isMet([result]), lineOf(result))
  const aims = result.verdicts.map(({ aim }) => aim)
  for (const aim of [
    'false failure',
    'delivered twice',
    'lost snapshot',
    'came and went',
    'are counted',
    'one view',
  ])
    assert.ok(
      aims.some((one) => one.includes(aim)),
      `${aim} is judged`,
    )
})

test('plays no scenario that needs a firewall without one', async () => {
  assert.equal(await play(scenarioOf('halves'), { seed: 1, duration: 1, network: 'loopback' }), undefined)
})

/** The scenario `commands`: agents of both kinds under random commands of both command lines. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutSerf } from '../support/processes/serf-agent.ts'
import { SEED, scaled } from '../support/scale.ts'
import { play } from './play.ts'
import { isMet, lineOf } from './report.ts'
import { scenarioOf } from './scenarios/index.ts'

test('keeps three Serf agents and three Folkmoot agents in agreement', { skip: withoutSerf }, async () => {
  const result = await play(scenarioOf('commands'), {
    seed: SEED,
    duration: scaled(20_000),
    network: 'loopback',
  })
  assert.ok(result !== undefined)
  assert.ok(isMet([result]), lineOf(result))
})

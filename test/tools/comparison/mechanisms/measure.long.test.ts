import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { suiteScope } from '../../../support/suite-scope.ts'
import { startMeasuring } from './measure.ts'
import type { Mechanism } from './mechanism.ts'
import { MECHANISMS } from './mechanisms.ts'
import { playTrial } from './trial.ts'

const SEED = 1

const rowOf = (name: string): Mechanism => ({
  ...(MECHANISMS.find((row) => row.name === name) ?? assert.fail(`no row ${name}`)),
  seeds: 1,
})

describe('the switches of the mechanisms', () => {
  const measure = startMeasuring(suiteScope(), SEED)

  test('turn a mechanism off', async () => {
    const { withIt, without } = await measure(rowOf('joins/confirmation'))
    assert.deepEqual({ withIt, without }, { withIt: 0, without: 1 })
  })

  test('change no byte while all mechanisms are on', async () => {
    const row = rowOf('failures/nack')
    const { withIt } = await measure({ ...row, figure: 'kB' })
    // This thread has no hooks, so it runs the product.
    assert.equal(withIt, (await playTrial(row.scene, SEED, undefined)).kB)
  })

  test('are off in a simulated Serf agent', async () => {
    const { withIt, without } = await measure(rowOf('restarts/hints'))
    assert.ok(without > withIt, 'a restart needs hints only if the agent sends no stamp')
  })
})

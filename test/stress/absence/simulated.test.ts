/** Three cases of the scenario `absence`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEED } from '../../support/scale.ts'
import { type Case, nameOf } from './cases.ts'
import { loadLibrary } from './library.ts'
import { simulateCase } from './simulated.ts'
import { violationsOf } from './verdict.ts'

const CASES: readonly Case[] = [
  { fault: 'pause', seconds: 10, incident: 'crash', seed: SEED },
  { fault: 'cut', seconds: 15, incident: 'deploy', seed: SEED + 1 },
  { fault: 'partition', seconds: 15, incident: 'alone', seed: SEED + 2 },
]

for (const played of CASES)
  test(`no feature gives a wrong result: ${nameOf(played)}`, async () => {
    assert.deepEqual(violationsOf(await simulateCase(await loadLibrary(), played)), [])
  })

/** The paths through the diagram of an inbound link. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  afterExpiry,
  afterFinish,
  afterFirstFrame,
  afterRetirement,
  CONNECTING,
  publicStateOf,
  wasRetired,
} from '../../../../src/links/receiving/inbound-state.ts'

const STEPS = { frame: afterFirstFrame, drain: afterFinish, retire: afterRetirement, expire: afterExpiry }

const PATHS: [steps: (keyof typeof STEPS)[], name: string, shown: string][] = [
  [[], 'connecting', 'connecting'],
  [['frame'], 'open', 'open'],
  [['frame', 'drain'], 'finishing', 'closing'],
  [['retire', 'frame'], 'retired', 'closing'],
  [['frame', 'drain', 'retire'], 'retired', 'closing'],
  [['frame', 'retire', 'drain'], 'retired', 'closing'],
  [['frame', 'retire', 'expire', 'retire'], 'expired', 'closing'],
  [['frame', 'retire', 'expire', 'drain'], 'expired', 'closing'],
  [['frame', 'drain', 'retire', 'expire'], 'expired', 'closing'],
]

for (const [steps, name, shown] of PATHS)
  test(`is ${name} after [${steps}]`, () => {
    const state = steps.reduce((from, step) => STEPS[step](from), CONNECTING)
    assert.deepEqual(state, { name, isLast: steps.includes('drain') })
    assert.equal(wasRetired(state), steps.includes('retire'))
    assert.equal(publicStateOf(state), shown)
  })

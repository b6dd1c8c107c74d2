/** Each case changes a few facts of a plain dead message in a small cluster. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type DeadMessageFacts,
  type Treatment,
  treatmentOf,
} from '../../../../src/gossip/failure/dead-message.ts'

type Changes = Partial<DeadMessageFacts>

const PLAIN: DeadMessageFacts = {
  isUnknownIncarnation: false,
  exit: 'none',
  isAccuserCredible: false,
  isLeaving: false,
  isNewProcess: false,
  isNameContested: false,
  isSuspicionEstablished: false,
  hasFailedFinalCheck: false,
  sharesChecks: false,
  isUnderStress: false,
  isResponse: false,
}
const STRESSED: Changes = { sharesChecks: true, isUnderStress: true }
const RELIABLE: Changes = { sharesChecks: true, isAccuserCredible: true, isSuspicionEstablished: true }

const CASES: readonly (readonly [string, Changes, Treatment])[] = [
  ['a plain message', {}, 'check'],
  ['a failed final check', { hasFailedFinalCheck: true }, 'apply'],
  ['a failed final check of a new process', { hasFailedFinalCheck: true, isNewProcess: true }, 'apply'],
  ['an unknown incarnation', { isUnknownIncarnation: true, exit: 'witnessed' }, 'check'],
  ['a leaving member', { isLeaving: true, isUnknownIncarnation: true }, 'apply'],
  ['a leaving member that has just restarted', { isLeaving: true, isNewProcess: true }, 'check'],
  ['an exit with a witness', { exit: 'witnessed' }, 'apply'],
  ['an exit without a witness', { exit: 'seen' }, 'check'],
  ['an exit of the previous process', { exit: 'witnessed', isNewProcess: true }, 'check'],
  ['an exit under a contested name', { exit: 'witnessed', isNameContested: true }, 'check'],
  ['a reliable verdict', RELIABLE, 'apply'],
  ['that verdict in a small cluster', { ...RELIABLE, sharesChecks: false }, 'check'],
  ['that verdict from a Serf agent', { ...RELIABLE, isAccuserCredible: false }, 'check'],
  ['that verdict without a long suspicion', { ...RELIABLE, isSuspicionEstablished: false }, 'check'],
  ['that verdict about a new process', { ...RELIABLE, isNewProcess: true }, 'check'],
  ['that verdict about a contested name', { ...RELIABLE, isNameContested: true }, 'check'],
  ['that verdict as a response', { ...RELIABLE, isResponse: true }, 'check'],
  ['stress in a large cluster', STRESSED, 'suspect'],
  ['stress in a small cluster', { isUnderStress: true }, 'check'],
  ['stress and a credible accuser', { ...STRESSED, isAccuserCredible: true }, 'check'],
  ['stress and an exit', { ...STRESSED, exit: 'seen' }, 'check'],
  ['stress and a leaving member', { ...STRESSED, isLeaving: true }, 'apply'],
]

for (const [name, changes, treatment] of CASES)
  test(`chooses "${treatment}" for ${name}`, () =>
    assert.equal(treatmentOf({ ...PLAIN, ...changes }), treatment))

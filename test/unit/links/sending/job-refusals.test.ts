import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Explanation, JobRefusals } from '../../../../src/links/sending/job-refusals.ts'

function causeOf(cause: Explanation['cause']) {
  const state = { lasts: true }
  const present = { text: `${cause}. Advice`, lasts: () => state.lasts }
  return { state, explanation: { cause, happened: `was ${cause}`, present } }
}

test('has advice until the cause has ended, also if the same state returns', () => {
  const refusals = new JobRefusals()
  const { state, explanation } = causeOf('all busy')
  refusals.add(explanation, 0)
  const texts = [true, false, true].map((lasts) => {
    state.lasts = lasts
    return refusals.review(1)?.text
  })
  assert.deepEqual(texts, ['all busy. Advice', 'was all busy', 'was all busy'])
})

test('forgets a refusal after a minute', () => {
  const refusals = new JobRefusals()
  refusals.add({ cause: 'all busy', happened: 'it was' }, 1_000)
  assert.deepEqual(refusals.review(60_999), {
    cause: 'all busy',
    at: 1_000,
    text: 'it was',
    isLasting: false,
  })
  assert.equal(refusals.review(61_000), undefined)
  assert.equal(refusals.isEmpty, true)
})

test('a new subscriber ends the incident of a missing one, but not the one before it', () => {
  const refusals = new JobRefusals()
  const absence = causeOf('no worker')
  refusals.add({ cause: 'hung handlers', happened: 'they hung' }, 0)
  refusals.addWithoutSubscriber(absence.explanation, 1)
  assert.equal(refusals.review(2)?.text, 'no worker. Advice')
  absence.state.lasts = false
  assert.equal(refusals.review(3)?.text, 'they hung')
})

/** Each condition of the targets is needed by a unit test, or is accepted with a reason. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mutate, problems, summary } from './mutate.ts'
import { TARGETS } from './targets.ts'

for (const target of TARGETS) {
  test(`a unit test fails for each removed condition of ${target.source}`, async (t) => {
    const result = await mutate(target)
    t.diagnostic(summary(target, result))
    assert.deepEqual(problems(target, result), [])
  })
}

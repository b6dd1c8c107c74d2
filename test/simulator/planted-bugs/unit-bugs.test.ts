/** The proof that unit tests can fail: each bug of `test/mutations/targets/` must fail one. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { withBug } from '../../mutations/replacement.ts'
import { BUGS } from '../../mutations/targets.ts'
import { TestThread } from '../../mutations/test-thread.ts'

const withoutBugs = new TestThread([...new Set(BUGS.map((bug) => bug.test))])
const allTests = await withoutBugs.start()
after(() => withoutBugs.stop())

for (const bug of BUGS) {
  test(`a unit test finds a planted bug: ${bug.name}`, async (t) => {
    const thread = new TestThread([bug.test], withBug(bug))
    t.after(() => thread.stop())
    const offset = allTests.findIndex(({ file }) => file === bug.test)
    for (const index of (await thread.start()).keys()) {
      if ((await thread.run(index)).failure === undefined) continue
      assert.equal((await withoutBugs.run(offset + index)).failure, undefined, 'it fails without the bug too')
      return
    }
    assert.fail(`all tests of ${bug.test} pass`)
  })
}

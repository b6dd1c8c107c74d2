/** What a process prints when its shutdown goes wrong. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const PROGRAM = join(import.meta.dirname, '..', '..', '..', 'support', 'programs', 'drain-mistake.js')
const run = (mistake: string) => promisify(execFile)(process.execPath, [PROGRAM, mistake])

test('a clean shutdown causes no warning', async () => {
  assert.deepEqual({ ...(await run('none')) }, { stdout: 'closing\n', stderr: '' })
})

for (const mistake of [
  'a deadline from the environment',
  'timeout for deadline',
  'until at the top',
  'a missing await',
])
  test(`handleSignals() refuses ${mistake}`, () =>
    assert.rejects(run(mistake), { stdout: '', stderr: /ERR_INVALID_ARGUMENT/ }))

for (const [mistake, warning] of Object.entries({
  'until throws': /"failed".*the last batch was not saved/,
  'until hangs': /"deadline"/,
  'an exit right after the drain': /"failed"/,
  'many earlier warnings': /"failed"/,
  'many earlier warnings, with a logger': /"failed"/,
  'an earlier leave': /the drain was skipped/,
}))
  test(`a drain that is not done causes a warning: ${mistake}`, async () => {
    assert.match((await run(mistake)).stderr, warning)
  })

for (const mistake of ['a framework that exits', 'an exit in an earlier listener'])
  test(`one line reports an exit before the leave: ${mistake}`, async () => {
    assert.match(
      (await run(mistake)).stderr,
      /^folkmoot: .* before its member has left.*process\.exit\(\).*\n$/,
    )
  })

for (const exit of ['an exit after an own drain', 'an exit when it has ended'])
  test(`${exit} causes no warning`, async () => {
    assert.equal((await run(exit)).stderr, '')
  })

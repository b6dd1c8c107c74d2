/** Newer versions of Node run the unit tests from source, as `docs/CONTRIBUTING.md` says. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeBinary, root, run, withoutRegistry } from './installations.ts'

/** The tests take minutes of CPU time, beside the builds of the other files. */
const TIMEOUT_MS = 1_200_000

const skip = await withoutRegistry()

test('runs all unit tests from source', { skip }, async () => {
  // In one process they take half the CPU time.
  const args = ['--test', '--test-isolation=none', '--test-reporter=tap', 'test/unit/**/*.test.ts']
  const options = { cwd: root, killSignal: 'SIGKILL', timeout: TIMEOUT_MS } as const
  const output = await run(await nodeBinary('24'), args, options)
  assert.match(output, /^# pass [1-9]\d{3}$/m)
})

/** Newer versions of Node run the unit tests from source, as `docs/CONTRIBUTING.md` says. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LONG_COMMAND_TIMEOUT_MS, nodeBinary, root, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

test('runs a sample of the unit tests from source', { skip }, async () => {
  const args = [
    'test/tools/runner/run.ts',
    'unit/errors/',
    'unit/links/sending/peer.',
    'unit/gossip/failure/verdict.',
  ]
  const options = { cwd: root, killSignal: 'SIGKILL', timeout: LONG_COMMAND_TIMEOUT_MS } as const
  const output = await run(await nodeBinary('24'), args, options)
  assert.match(output, /^[1-9]\d+ passed, 0 failed/m)
})

/**
 * Tests whose tools are missing (root, `ip`, `nft` or `serf`) are skipped with a reason. In CI they
 * fail, since a skipped test would not be noticed there.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'

/** Runs a test file with no program in the path. */
function runBare(file: string, machine: 'in CI' | 'by hand') {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  const bare = { ...env, PATH: join(tmpdir(), 'nothing-is-here') }
  return spawnSync(process.execPath, [join(import.meta.dirname, '../../..', file)], {
    encoding: 'utf8',
    timeout: 60_000,
    env: { ...bare, CI: String(machine === 'in CI') },
  })
}

const FILES = [
  { file: 'integration/gossip/networks/firewalls.long.test.js', reason: /no root, `ip netns` or `nft` here/ },
  { file: 'integration/gossip/serf/events.test.js', reason: /no `serf` on this machine/ },
]
describe('without tools', () => {
  for (const { file, reason } of FILES) {
    test(`fails ${file} in CI`, () => {
      const { status, stdout } = runBare(file, 'in CI')
      assert.equal(status, 1)
      assert.ok(reason.test(stdout), stdout.slice(0, 500))
    })

    test(`skips ${file} elsewhere, with the reason`, () => {
      const { status, stdout } = runBare(file, 'by hand')
      assert.equal(status, 0, stdout)
      assert.match(stdout, reason)
      assert.doesNotMatch(stdout, /^# fail [1-9]|ℹ fail [1-9]/m)
    })
  }
})

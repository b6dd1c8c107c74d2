import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AgentRefused } from '../../../src/errors/agent.ts'

test('recognizes a failed join, before and since memberlist 0.5.4', () => {
  for (const failed of ['Failed', 'failed'])
    for (const step of ['join 127.0.0.1:1: connection refused', 'resolve seed: no such host']) {
      const { code } = new AgentRefused('join', `1 error occurred:\n\t* ${failed} to ${step}\n\n`)
      assert.equal(code, 'ERR_JOIN_FAILED')
    }
})

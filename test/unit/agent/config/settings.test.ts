import assert from 'node:assert/strict'
import { test } from 'node:test'
import { agentFlags } from '../../../../src/agent/config/settings.ts'
import { FlagError, parseFlags } from '../../../../src/agent/go/flags.ts'

test('a value can begin with a hyphen, unless it is the key', () => {
  assert.doesNotThrow(() => parseFlags(agentFlags(), ['-node', '-1']))
  assert.throws(() => parseFlags(agentFlags(), ['-encrypt', '-mistyped']), FlagError)
})

test('a setting without a flag adds none', () => {
  assert.equal('' in agentFlags(), false)
})

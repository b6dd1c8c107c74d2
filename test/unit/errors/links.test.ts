/** The texts of failed requests. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestFailed } from '../../../src/errors/links.ts'

for (const reason of ['no-links', 'no-subscriber'] as const)
  test(`names the tag filter for ${reason}`, () => {
    const { message } = new RequestFailed({ member: 'agent', topic: 'get' }, reason, false)
    assert.match(message, /\{ tags \} of owner\(\) or pick\(\)/)
  })

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ObjectStatements } from '../../../../src/stores/postgres/object-statements.ts'

test('writes with its own statement after a method has put a numeric name on Object.prototype', () => {
  const changes = [{ key: '방', expectedVersion: undefined, state: '{}', alarm: undefined }]
  const textOf = () => new ObjectStatements('"objects"').write('polls', changes, 'v1').text
  const expected = textOf()
  Reflect.set(Object.prototype, 1, 'the ballot of user 1')
  try {
    assert.equal(textOf(), expected)
  } finally {
    Reflect.deleteProperty(Object.prototype, 1)
  }
})

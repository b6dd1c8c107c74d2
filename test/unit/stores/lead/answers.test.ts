/** The meaning of a response that no table of a store names, and the fields of responses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  classify,
  serverMessageOf,
  Unauthenticated,
  validateResponse,
} from '../../../../src/stores/lead/answers.ts'
import { integerAt, listAt, textAt, valueAt } from '../../../../src/stores/lead/requests.ts'

const RULES = { store: 'store', rows: [[401, /expired/, 'unauthenticated']] } as const

test('gives a status its meaning in HTTP', () => {
  const meanings = {
    done: [200],
    refused: [301, 308, 400, 401],
    later: [408, 425, 429, 500, 599],
    foreign: [204, 302, 404],
  }
  for (const [meaning, statuses] of Object.entries(meanings))
    for (const status of statuses)
      assert.equal(classify(RULES, { status, body: '', index: 0 }), meaning, String(status))
})

test('throws unless the store itself has accepted the request', () => {
  const validate = (status: number, body: string) => () =>
    validateResponse(RULES, { path: '/key?index=1', timeout: 1 }, { status, body, index: 0 })
  assert.throws(validate(401, 'expired'), Unauthenticated)
  assert.throws(validate(401, 'no'), { message: 'store refused POST /key (401): no' })
  assert.throws(validate(302, 'moved'), /not a response from store/)
})

test("finds the server's message", () => {
  assert.equal(serverMessageOf(' text\n'), 'text')
  assert.equal(
    serverMessageOf({ message: 'a', error: { message: 'b' }, Errors: [{ What: 'c' }, {}] }),
    'a; b; c',
  )
  assert.equal(serverMessageOf({ other: 1 }), '{"other":1}')
})

test('reads a field of the wrong type as empty', () => {
  assert.equal(valueAt({ a: null }, 'a', 'b'), undefined)
  assert.equal(textAt(5), '')
  assert.deepEqual(listAt('text'), [])
  assert.deepEqual(
    [7, '7', 1.5, '1.5', [7]].map((value) => integerAt(value)),
    [7n, 7n, 0n, 0n, 0n],
  )
})

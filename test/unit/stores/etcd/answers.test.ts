/** Which responses count as those of etcd, and not of another server at its address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isOfEtcd, isOfLease } from '../../../../src/stores/etcd/answers.ts'

const response = (body: unknown, status = 200) => ({ status, body, index: 0 })

test('accepts a success with a revision, also in a stream', () => {
  const header = { revision: '1' }
  assert.equal(isOfEtcd(response({ header })), true)
  assert.equal(isOfEtcd(response({ result: { header } })), true)
})

test('rejects a success without a revision', () => {
  assert.equal(isOfEtcd(response('<html>It works</html>')), false)
  assert.equal(isOfEtcd(response({ header: { revision: '0' } })), false)
})

test('accepts an error without a revision', () => {
  assert.equal(isOfEtcd(response({ message: 'requested lease not found' }, 404)), true)
})

test('accepts the response to a renewal only if it names the lease', () => {
  assert.equal(isOfLease('7')(response({ result: { ID: '7' } })), true)
  assert.equal(isOfLease('7')(response({ result: { ID: '8' } })), false)
})

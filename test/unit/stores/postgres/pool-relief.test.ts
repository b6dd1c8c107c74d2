/** Which pools get a timeout for their logins. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limitLogins } from '../../../../src/stores/postgres/pool-relief.ts'

type Options = { connectionTimeoutMillis?: number; password?: string }

class Client {
  readonly options: Options
  constructor(options: Options) {
    this.options = options
  }
}

function poolWith(options: Options) {
  const pool = { Client, options, totalCount: 0, waitingCount: 0, connect: () => assert.fail(), on() {} }
  limitLogins(pool)
  return pool
}

test('gives the clients a timeout and the hidden password, and leaves the queue without a timeout', () => {
  const pool = poolWith(Object.defineProperty({}, 'password', { value: '비밀' }))
  const client = new pool.Client(pool.options)
  assert.ok(client instanceof Client)
  assert.equal(client.options.connectionTimeoutMillis, 20_000)
  assert.equal(client.options.password, '비밀')
  assert.equal(pool.options.connectionTimeoutMillis, undefined)
})

test('changes a pool only once, and not at all if it has a timeout', () => {
  assert.equal(poolWith({ connectionTimeoutMillis: 60_000 }).Client, Client)
  const pool = poolWith({})
  const limited = pool.Client
  limitLogins(pool)
  assert.equal(pool.Client, limited)
})

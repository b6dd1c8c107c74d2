import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { watchLogins } from '../../../../src/stores/postgres/pool.ts'

test("detects the first login of a pool with its own copy of EventEmitter, as Neon's has", () => {
  const pool = Object.defineProperties(Object({}), Object.getOwnPropertyDescriptors(EventEmitter.prototype))
  const hasLoggedIn = watchLogins(pool)
  assert.equal(hasLoggedIn(), false)
  pool.emit('acquire')
  assert.equal(hasLoggedIn(), true)
})

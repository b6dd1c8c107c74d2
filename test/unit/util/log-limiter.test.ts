/** Warnings that could repeat for ever: how often they come. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Counters } from '../../../src/util/counters.ts'
import { LimitedLog, WARN_INTERVAL_MS } from '../../../src/util/log-limiter.ts'

test('limits warnings about one subject and in total', () => {
  const said: string[] = []
  const counters = new Counters()
  const warnings = new LimitedLog((_level, text) => said.push(text), counters)
  for (let i = 0; i < 100; i++) warnings.warn('a', 'a', i)
  assert.deepEqual(said, ['a'])
  for (let i = 0; i < 2_000; i++) warnings.warn(`b${i}`, 'b', 200)
  assert.equal(said.length, 20)
  assert.equal(counters.get('warnings.withheld'), 99 + 2_000 - 19)
  warnings.warn('a', 'again', WARN_INTERVAL_MS + 300)
  assert.equal(said.at(-1), 'again')
})

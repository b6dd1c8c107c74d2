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

test('keeps a given limit in any interval, and builds no text for a suppressed warning', () => {
  const [built, said]: string[][] = [[], []]
  const warnings = new LimitedLog((_level, text) => said.push(text), undefined, 2)
  const warn = (subject: string, now: number) => {
    const text = () => {
      built.push(subject)
      return subject
    }
    warnings.warn(subject, text, now)
  }
  for (const [now, subject] of ['a', 'a', 'b', 'c'].entries()) warn(subject, now)
  for (const subject of ['b', 'd', 'e']) warn(subject, WARN_INTERVAL_MS)
  assert.deepEqual(said, ['a', 'b', 'd'])
  assert.deepEqual(built, said)
})

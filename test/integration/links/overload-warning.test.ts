/** The warning of an overloaded handler reaches an application that has no logger. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { ConnectionPool } from '../../support/overload/connection-pool.ts'
import { localPair } from './members.ts'

test('names the topic, the harm and the option in a process warning', async (t) => {
  const [one, two] = await localPair(t)
  const warnings: string[] = []
  const keep = ({ message }: Error) => void (message.includes('is overloaded') && warnings.push(message))
  process.on('warning', keep)
  t.after(() => process.off('warning', keep))
  const topic = 'a\n\u202eb'
  const pool = new ConnectionPool(1)
  two.subscribe(topic, () => pool.query(20))
  // A pause of this process can hide the queue of one burst.
  const burstWarns = async () => {
    await Promise.allSettled(
      Array.from({ length: 200 }, () => one.request('two', topic, '', { timeout: 3_000 })),
    )
    await pool.query(0)
    return warnings.length > 0
  }
  await eventually('the warning', burstWarns, { within: 180_000 })
  assert.equal(warnings.length, 1)
  assert.match(
    warnings[0],
    /^topic "a\\n\\u202eb" is overloaded: \d+ calls .* given up .* option concurrency .* computes$/,
  )
})

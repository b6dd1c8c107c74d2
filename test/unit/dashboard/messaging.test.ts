import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messagingRecord } from '../../../src/dashboard/messaging.ts'

test('a record has the field jobs only if the process has jobs', () => {
  const jobs = [{ topic: 't', queue: null, places: { taken: 1, limit: 2 }, findings: [] }]
  assert.deepEqual(messagingRecord([], 0, jobs).jobs, jobs)
  assert.equal('jobs' in messagingRecord([], 0, []), false)
})

/** Which batch confirms a response, and what that batch writes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Row } from '../../../../src/objects/storage/row.ts'

function setUp(version: string | undefined) {
  const events: unknown[] = []
  const row = new Row('방', version, {
    enqueue: () => events.push('enqueued'),
    onFailed: (error) => events.push(error),
  })
  return { row, events }
}

function outcomeOf(promise: Promise<void> | undefined): Promise<unknown> {
  const settled = promise?.then(() => 'confirmed').catch((error) => error)
  return Promise.race([settled, nextTurn('pending')])
}

test('takes one place for all responses, and writes only the last change', async () => {
  const { row, events } = setUp('v1')
  row.change('1', 100)
  const first = row.confirm()
  row.change('22', undefined)
  const second = row.confirm()
  assert.deepEqual(events, ['enqueued'])
  assert.equal(row.changedBytes, 2)
  assert.deepEqual(row.begin(), { key: '방', expectedVersion: 'v1', state: '22', alarm: undefined })
  assert.equal(row.changedBytes, 0)
  assert.equal(await outcomeOf(first), 'pending')
  row.onConfirmed('v2')
  assert.deepEqual([await outcomeOf(first), await outcomeOf(second)], ['confirmed', 'confirmed'])
  assert.deepEqual(events, ['enqueued'])
})

test('confirms no response with a batch that has begun before it', async () => {
  const { row, events } = setUp('v1')
  void row.confirm()
  assert.equal(row.begin(), undefined)
  const later = row.confirm()
  assert.deepEqual(events, ['enqueued'])
  row.onConfirmed('v1')
  assert.equal(await outcomeOf(later), 'pending')
  assert.deepEqual(events, ['enqueued', 'enqueued'])
  row.begin()
  row.onConfirmed('v1')
  assert.equal(await outcomeOf(later), 'confirmed')
})

test('expects the version of the last write, and no row after a deletion', () => {
  const { row } = setUp(undefined)
  const write = (state: string | undefined, version: string | undefined) => {
    row.change(state, 7)
    void row.confirm()
    const change = row.begin()
    row.onConfirmed(version)
    return change
  }
  assert.deepEqual(write('1', 'v1'), { key: '방', expectedVersion: undefined, state: '1', alarm: 7 })
  assert.equal(write(undefined, undefined)?.expectedVersion, 'v1')
  assert.equal(write(undefined, undefined), undefined, 'there is nothing to delete')
  assert.equal(write('2', 'v2')?.expectedVersion, undefined)
  assert.equal(row.version, 'v2')
})

test('flushes a change, and waits for the batch that has it, but starts none without one', async () => {
  const { row, events } = setUp('v1')
  assert.equal(row.flush(), undefined)
  row.change('1', undefined)
  void row.flush()
  const whileQueued = row.flush()
  row.begin()
  const whileWritten = row.flush()
  assert.equal(await outcomeOf(whileWritten), 'pending')
  row.onConfirmed('v2')
  assert.deepEqual([await outcomeOf(whileQueued), await outcomeOf(whileWritten)], ['confirmed', 'confirmed'])
  assert.equal(row.flush(), undefined)
  assert.deepEqual(events, ['enqueued'])
})

test('fails the responses of a failed batch, those that have built on it, and all later ones', async () => {
  const { row, events } = setUp('v1')
  const error = new Error('stale')
  const current = row.confirm()
  row.begin()
  const next = row.confirm()
  row.onFailed(error)
  for (const promise of [current, next, row.confirm(), row.flush()])
    assert.equal(await outcomeOf(promise), error)
  assert.deepEqual(events, ['enqueued', error])
})

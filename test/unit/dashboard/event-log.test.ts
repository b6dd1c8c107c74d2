import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EventLog } from '../../../src/dashboard/event-log.ts'
import type { EventRecord } from '../../../src/dashboard/records.ts'

const event = (at: number): EventRecord => ({ type: 'suspect', at, member: 'a', accuser: 'b' })

function idsIn(text: string | undefined): string[] | undefined {
  return text === undefined ? undefined : [...text.matchAll(/^id: (.*)$/gm)].map(([, id]) => id)
}

test('returns the events after a number, and no text if some were dropped', () => {
  const log = new EventLog('e', 4)
  for (let at = 1; at <= 20; at++) log.add(event(at))
  assert.deepEqual(idsIn(log.textAfter(18)), ['e-19', 'e-20'])
  assert.equal(log.textAfter(20), '')
  assert.equal(log.textAfter(3), undefined)
  assert.equal(log.textAfter(21), undefined)
  assert.deepEqual(
    log.newest(2).map(({ at }) => at),
    [19, 20],
  )
})

test('sends every reader back to a snapshot after an interruption', () => {
  const log = new EventLog('e')
  log.add(event(1))
  log.interrupt()
  assert.equal(log.textAfter(1), undefined)
  assert.equal(log.textAfter(log.last), '')
})

test('accepts only its own IDs', () => {
  const log = new EventLog('e')
  assert.equal(log.seqOf('e-7'), 7)
  for (const id of ['', 'f-7', 'e-x', 'e--1', 'e-1.5', '7']) assert.equal(log.seqOf(id), undefined, id)
})

test('writes each event as one line of data', () => {
  const log = new EventLog('e')
  log.add({ type: 'user-event', at: 1, name: 'a\nid: 9', payload: '\n\ndata: x', lamportTime: 1 })
  const text = log.textAfter(0) ?? ''
  assert.match(text, /^id: e-1\ndata: \{[^\n]*\}\n\n$/)
  assert.equal(JSON.parse(text.slice(text.indexOf('{'))).name, 'a\nid: 9')
})

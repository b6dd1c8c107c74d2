/** The pages of one session and the table of entries, without a network. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EntryTable } from '../../../src/presence/entries.ts'
import { MAX_PAGE } from '../../../src/presence/protocol.ts'
import { ReaderSession } from '../../../src/presence/session.ts'

const READER = { name: 'b', process: 1 }
/** The size at which the first slot fills a page. */
const FULL_BYTES = MAX_PAGE.bytes - 512 - '\n[0,0,'.length

function sessionOf(...sizes: number[]): ReaderSession {
  const zeros = sizes.map(() => 0)
  return new ReaderSession(
    READER,
    { texts: sizes.map(() => '"key",0'), sincesUs: zeros, ordersUs: zeros, sizes },
    0,
  )
}
const slotsOf = (page: string): number[] =>
  page
    .split('\n')
    .slice(1)
    .map((line) => JSON.parse(line)[0])

test('sends a slot once that changes before its first page', () => {
  const session = sessionOf(FULL_BYTES, 1, 1)
  assert.deepEqual(slotsOf(session.nextPage()), [0])
  session.touch(1)
  assert.deepEqual(slotsOf(session.nextPage()), [1, 2])
})

test('asks for a poll at exactly a page of unacknowledged bytes, also after a stale acknowledgement', () => {
  for (const spare of [0, 1]) {
    const session = sessionOf(FULL_BYTES - MAX_PAGE.bytes / 2 - spare)
    for (let i = 0; i < 2; i++) {
      session.nextPage()
      session.acknowledge(0)
      session.touch(0)
    }
    assert.equal(session.needsPage, spare === 1)
  }
})

test('collects changes only while somebody listens', () => {
  for (const isWatched of [false, true]) {
    const entries = new EntryTable(() => isWatched)
    entries.add(READER, 'key', 0, { sinceUs: 1, orderUs: 1 })
    assert.equal([...entries.takeChanges()].length, Number(isWatched))
  }
})

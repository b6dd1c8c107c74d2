import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromLatin } from '../../../../src/util/bytes.ts'
import { readAck, readPing, writeAck, writePing } from '../../../../src/wire/messages/pings.ts'

const PING = {
  seqNo: 7,
  node: fromLatin('b'),
  sourceAddress: null,
  sourcePort: 0,
  sourceNode: fromLatin('a'),
}

test('a ping can announce a push/pull', () => {
  const bytes = writePing({ ...PING, more: true })
  assert.equal(readPing(bytes, 1, bytes.length)?.more, true)
})

for (const flag of ['watch', 'confirm', 'more'])
  test(`an ack carries the flag ${flag} by itself`, () => {
    const bytes = writeAck(7, null, { [flag]: true })
    assert.deepEqual(readAck(bytes, 1, bytes.length), { seqNo: 7, payload: null, [flag]: true })
  })

test('flags that are not set take no bytes', () => {
  assert.deepEqual(writePing({ ...PING, watch: false, more: false }), writePing(PING))
  assert.deepEqual(writeAck(7, null, { watch: false, confirm: false, more: false }), writeAck(7, null))
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EMPTY } from '../../../../src/util/bytes.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { writeKeyResponse } from '../../../../src/wire/messages/internal-queries.ts'
import { exposesKey } from '../../../../src/wire/messages/key-messages.ts'
import { writeRelay, writeResponse } from '../../../../src/wire/messages/queries.ts'
import { written } from '../../../../src/wire/messages/table-codec.ts'

const PLAINTEXT = { compression: false, label: EMPTY }

function relayedList(keys: string[]): Uint8Array {
  const payload = writeKeyResponse({ isDone: true, message: '', keys, primaryKey: keys[0] ?? '' })
  const inner = written((writer) =>
    writeResponse(writer, { lamportTime: 1, id: 1, flags: 0, from: EMPTY, payload }),
  )
  return written((writer) => {
    writer.byte(MESSAGE.user)
    writeRelay(writer, { address: Uint8Array.of(127, 0, 0, 1), port: 7946, name: EMPTY, inner })
  })
}

test('finds a key in a response that is addressed to a relay', () => {
  assert.equal(exposesKey(relayedList(['a key']), PLAINTEXT), true)
  assert.equal(exposesKey(relayedList([]), PLAINTEXT), false)
})

test('does not throw for a truncated message', () => {
  const message = relayedList([])
  for (let end = 0; end < message.length; end++)
    assert.equal(exposesKey(message.subarray(0, end), PLAINTEXT), false)
})

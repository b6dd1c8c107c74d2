import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeHeaders } from '../../../../src/links/frames/headers.ts'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'

const encode = (subject: unknown) => encodeHeaders('publish', Buffer.allocUnsafe, undefined, subject)

test('encodes each subject as UTF-8, whatever was encoded before', () => {
  const subjects = ['ab', 'cd', 'a\x7f', 'a\x80', '방', ...[64, 65, 255].map((length) => 'x'.repeat(length))]
  assert.deepEqual(
    subjects.map(encode),
    subjects.map((subject) => encodeFrame(FRAME.headers, 0, Buffer.from(subject), '{}')),
  )
  for (const wrong of ['', 7, ['a']]) assert.throws(() => encode(wrong), { code: 'ERR_INVALID_ARGUMENT' })
})

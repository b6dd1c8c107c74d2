import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EventStreamParser } from '../../../../src/dashboard/page/event-stream-parser.ts'

test('parses the messages of the server, wherever the text is split', () => {
  const text = `retry: 1000\n\ndata: {}\n\n:\n\ndata: ${JSON.stringify('한\n\ndata: 9')}\n\n`
  for (let at = 0; at <= text.length; at++) {
    const parser = new EventStreamParser()
    assert.deepEqual(
      [...parser.parse(text.slice(0, at)), ...parser.parse(text.slice(at))],
      [{ data: '{}' }, 'heartbeat', { data: '"한\\n\\ndata: 9"' }],
    )
  }
})

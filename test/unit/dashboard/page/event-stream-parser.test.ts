import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EventLog } from '../../../../src/dashboard/event-log.ts'
import { EventStreamParser } from '../../../../src/dashboard/page/event-stream-parser.ts'

test('parses the messages of the server, wherever the text is split', () => {
  const log = new EventLog('e')
  const text = `retry: 1000\n\n${log.message(1, {}, 'snapshot')}:\n\n${log.message(2, '한\n\nid: 9')}`
  for (let at = 0; at <= text.length; at++) {
    const parser = new EventStreamParser()
    assert.deepEqual(
      [...parser.parse(text.slice(0, at)), ...parser.parse(text.slice(at))],
      [
        { type: 'snapshot', id: 'e-1', data: '{}' },
        { type: 'heartbeat' },
        { type: 'event', id: 'e-2', data: '"한\\n\\nid: 9"' },
      ],
    )
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeptEvents } from '../../../../src/gossip/events/kept-events.ts'
import { SenderSequence } from '../../../../src/gossip/events/sender-sequence.ts'
import { inState, numbered } from '../../../support/actors/event-member.ts'
import { utf8 } from '../../../support/text.ts'

test('finds the highest number that one sender had reached by a time, whatever the order of arrival', () => {
  const { others } = new KeptEvents()
  const [a, b] = ['a', 'b'].map((name) => new SenderSequence(utf8(name), 7))
  const arrivals = [
    [a, 3],
    [b, 9],
    [a, 2],
    [a, 4],
  ] as const
  for (const [at, [sequence, seq]] of arrivals.entries())
    others.add({ sequence, seq, at, event: inState(numbered('a', seq)), lamportTime: seq, source: 'single' })
  assert.deepEqual(
    [-1, 2, 3].map((time) => others.newestBy(a, time)?.seq),
    [undefined, 3, 4],
  )
})

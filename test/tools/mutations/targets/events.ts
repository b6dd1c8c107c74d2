import type { Target } from '../mutate.ts'

const TESTS = [
  'direct-events',
  'event-copies',
  'event-order',
  'event-repair',
  'event-repair.faulty-peer',
  'event-sender',
  'kept-events',
  'old-events',
  'send-history',
  'sequence-starts',
  'uncounted-losses',
  'user-events',
  'waiting-event',
].map((name) => `test/unit/gossip/events/${name}.test.ts`)

const SHORTCUT = 'saves work, and changes no result'

const target = (name: string, accepted: Target['accepted'] = {}): Target => ({
  source: `src/gossip/events/${name}.ts`,
  tests: TESTS,
  accepted,
})

export const TARGETS: readonly Target[] = [
  target('direct-events', {
    'receivers: clock.now !== this.#listedAt || members.changes !== this.#listedChanges -> true': SHORTCUT,
  }),
  target('event-gap'),
  target('event-order', {
    'begin: sequence.parked.size > 0 -> true': SHORTCUT,
    'skipOld: sequence.parked.size > 0 -> true': SHORTCUT,
    'giveUp: end <= sequence.next -> false': SHORTCUT,
    'take: seq === sequence.next && !this.#waits(sequence) -> false': SHORTCUT,
    '#forgetOldest: oldest === undefined -> false (2)':
      'a full table has other sequences; this narrows the type',
  }),
  target('event-repair', { 'wake: gap.wakeAt > now -> false': SHORTCUT }),
  target('event-responder'),
  target('event-sender', {
    '#accept: !fits -> true': 'a numbered event is noted when it is queued for gossip',
    'send: name !== this.#lastName.text -> true': SHORTCUT,
    '#sizeError: raw + MAX_ENCODING_BYTES <= limit && broadcasts.fits(raw + MAX_ENCODING_BYTES) -> false':
      SHORTCUT,
  }),
  target('sender-sequence'),
  target('kept-events'),
  target('newest-seqs', { 'wake: { milestones } -> true': 'a value, not a condition' }),
  target('old-events'),
  target('repair-routes', {
    'isRunning: row >= 0 -> true': 'avoids reading outside the table',
    'send: to < 0 -> false': 'avoids reading outside the table',
    'runningPeers: this.isRunning(name) -> true': SHORTCUT,
  }),
  target('send-history'),
  target('send-window'),
  target('sequence-table', {
    'find: last?.processNumber === processNumber && hasName(last, bytes, start, end) -> false': SHORTCUT,
    'remove: others.length === 0 -> false': 'only frees memory',
  }),
  target('sequence-starts'),
  target('waiting-event'),
  { source: 'src/cluster/events/event-calls.ts', tests: ['test/unit/cluster/events/event-calls.test.ts'] },
]

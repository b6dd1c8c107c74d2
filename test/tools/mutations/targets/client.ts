import type { Target } from '../mutate.ts'

const tests = ['test/unit/client/']
const VALUE = 'It is a value, not a condition.'

export const TARGETS: readonly Target[] = [
  {
    source: 'src/agent/service/address.ts',
    tests: ['test/unit/agent/service/address.test.ts', ...tests],
    accepted: { "addressToDial: 'path' in parsed -> false": 'It narrows the type.' },
  },
  { source: 'src/client/agent-control.ts', tests },
  { source: 'src/client/agent-session.ts', tests },
  {
    source: 'src/client/calls.ts',
    tests,
    accepted: { 'make: onAbort(signal, () => end(signal.reason)) -> true': VALUE },
  },
  { source: 'src/client/connections.ts', tests },
  { source: 'src/client/event-reader.ts', tests },
  {
    source: 'src/util/async-queue.ts',
    tests: ['test/unit/util/async-queue.test.ts', 'test/unit/links/receiving/message-iterator.test.ts'],
    accepted: { 'constructor: onAbort(options.signal, () => this.close()) -> true': VALUE },
  },
  { source: 'src/client/feed.ts', tests },
  { source: 'src/client/keys.ts', tests },
  { source: 'src/client/agent-connection.ts', tests },
  { source: 'src/client/member.ts', tests },
  { source: 'src/client/members.ts', tests },
  {
    source: 'src/client/query-reports.ts',
    tests,
    accepted: {
      '#endIfDone: this.#answered.size < asked.length -> false':
        'It only saves a scan of all members for each response.',
    },
  },
]

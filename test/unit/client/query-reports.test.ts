/** When a query of a client ends before its deadline. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Member } from '../../../src/client/member.ts'
import { QueryReports } from '../../../src/client/query-reports.ts'
import type { QueryRequest } from '../../../src/mail/commands.ts'

const versions = { min: 1, max: 5, current: 4 }
const MEMBERS = (['a alive', 'b alive', 'c failed'] as const).map(
  (text): Member => ({
    name: text[0],
    status: text === 'c failed' ? 'failed' : 'alive',
    ...{ address: '127.0.0.1', port: 1, tags: {}, protocol: versions, delegate: versions },
  }),
)

/** Plays steps such as `sent`, `ack a` and `answer a`, and returns the one that ends the query. */
function endingStep(options: Partial<QueryRequest>, steps: readonly string[]): string | undefined {
  const request = {
    name: 'q',
    payload: null,
    nodes: [],
    tags: {},
    requestAck: false,
    relayFactor: 0,
    timeout: 0,
  }
  let hasEnded = false
  const reports = new QueryReports(1, { ...request, ...options }, ({ type }) => {
    hasEnded ||= type === 'query-ended'
  })
  return steps.find((step) => {
    const [what, from] = step.split(' ')
    if (what === 'sent') reports.sentTo(MEMBERS)
    else if (what === 'ack') reports.acknowledged(from)
    else if (what === 'answer') reports.answered({ from, payload: new Uint8Array(0) })
    else reports.ended()
    return hasEnded
  })
}

const CASES: [title: string, options: Partial<QueryRequest>, steps: string[]][] = [
  ['when all live members have responded', {}, ['sent', 'answer a', 'answer stranger', 'answer b']],
  ['when the responses came before the member list', {}, ['answer a', 'answer b', 'sent']],
  ['when the named members have responded', { nodes: ['b', 'c'] }, ['sent', 'answer b']],
  [
    'when the requested acks have come too',
    { requestAck: true },
    ['sent', 'answer a', 'ack a', 'answer b', 'ack b'],
  ],
  [
    'at the deadline if it has tag patterns',
    { tags: { role: 'web' } },
    ['sent', 'answer a', 'answer b', 'deadline'],
  ],
  [
    'at the deadline if no named member is known',
    { nodes: ['stranger'] },
    ['sent', 'answer stranger', 'deadline'],
  ],
]

for (const [title, options, steps] of CASES)
  test(`a query ends ${title}`, () => assert.equal(endingStep(options, steps), steps.at(-1)))

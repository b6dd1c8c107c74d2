/** The steps of a port check. Real servers are in integration/cluster/membership/other-protocols.test.ts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { portCheckOver } from '../../../../src/gossip/join/port-check.ts'
import type { Findings } from '../../../../src/gossip/streams/exchange.ts'

const CLOSED: Findings = { isClosed: true }
const OTHER: Findings = { isOtherProtocol: true }
const TIMED_OUT: Findings = {}

const CASES: [string, Findings[], boolean, { dials: number; isFound: boolean }][] = [
  ['an HTTP server', [OTHER], true, { dials: 1, isFound: true }],
  ['a TLS server', [CLOSED, OTHER], true, { dials: 2, isFound: true }],
  ['a member, which waits for the rest of the label', [TIMED_OUT], true, { dials: 1, isFound: false }],
  ['a proxy without a backend', [CLOSED, CLOSED], true, { dials: 2, isFound: false }],
  ['a port whose join has ended', [CLOSED], false, { dials: 1, isFound: false }],
]

for (const [port, responses, isWanted, expected] of CASES)
  test(`checks ${port}`, () => {
    const seen = { dials: 0, isFound: false }
    const check = portCheckOver({
      dial(_ip, _port, request) {
        request.failed('', responses[seen.dials++] ?? TIMED_OUT)
        return 0
      },
    })
    check(
      { ip: '127.0.0.1', port: 443 },
      () => isWanted,
      () => {
        seen.isFound = true
      },
    )
    assert.deepEqual(seen, expected)
  })

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dialMember } from '../../../../src/gossip/streams/member-dial.ts'
import type { PingRequest, StateRequest } from '../../../../src/gossip/streams/tcp-streams.ts'
import { utf8 } from '../../../support/text.ts'

test('dials a Serf agent again under the first ID, so that a cancellation closes that stream too', () => {
  const dials: { request: StateRequest | PingRequest; exchangeId: number | undefined }[] = []
  const streams = {
    dial: (_ip: string, _port: number, request: StateRequest | PingRequest, exchangeId?: number) =>
      dials.push({ request, exchangeId }),
  }
  const request: StateRequest = { kind: 'push-pull', write: () => assert.fail(), answered() {}, failed() {} }
  const id = dialMember(streams, utf8('peer'), '127.0.0.2', 7946, request)
  const [{ request: ping }] = dials
  assert.equal(ping.kind, 'ping')
  ping.answered()
  assert.deepEqual(dials[1], { request, exchangeId: id })
})

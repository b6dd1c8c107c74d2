/** The routes of retransmitted events. What is retransmitted is in event-repair.test.ts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SERF } from '../../../../src/wire/message-types.ts'
import { EventMember } from '../../../support/actors/event-member.ts'

/** How the messages of a type travel that respond to a request for one event of this size. */
function routesOf(type: number, payloadBytes: number, isRelayed: boolean): string[] {
  const member = new EventMember({ options: { userEventSizeLimit: 1_400 } })
  member.send(1, payloadBytes)
  member.messages(type)
  member.ask({ ranges: [1, 1], isRelayed })
  return member.messages(type).map(({ to, via }) => `${to} ${via === '' ? 'directly' : 'relayed'}`)
}

test('responds through a relay only if the request came through one', () => {
  assert.deepEqual(routesOf(SERF.eventAnswer, 10, false), ['b directly'])
  assert.deepEqual(routesOf(SERF.eventAnswer, 10, true), ['b relayed'])
})

test('always sends an event directly that leaves no room for the header of a relay', () => {
  assert.deepEqual(routesOf(SERF.userEvent, 1_300, false), ['b directly'])
  assert.deepEqual(routesOf(SERF.userEvent, 1_300, true), ['b directly'])
})

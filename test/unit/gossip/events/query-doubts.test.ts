/** Which queries a member without a snapshot handles without a confirmation of their origin. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { MESSAGE, STATE } from '../../../../src/wire/message-types.ts'
import { QueryCursor, readQuery, writeResponse } from '../../../../src/wire/messages/queries.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { queryMessage } from '../../../support/actors/dispatch-alone.ts'
import { alive, LoneGossip, OLD_VERSIONS } from '../../../support/actors/gossip-alone.ts'
import { ask, pushPull, type State } from '../../../support/actors/peer-state.ts'
import { utf8 } from '../../../support/text.ts'

const PEERS = [{ name: 'agent', versions: OLD_VERSIONS }, { name: 'member' }]
const WITH_SELF = { entries: [...PEERS, { name: 'self', state: STATE.dead }] }

function scene(lone = new LoneGossip({ compression: false })) {
  let streams = 0
  const merge = (queryTime: number, state: Partial<State> = {}) =>
    ask(lone, pushPull({ entries: PEERS, times: [1, 1, queryTime], ...state }), ++streams)
  const handled = () =>
    lone.newEvents().flatMap((event) => (event.startsWith('query ') ? [event.slice('query '.length)] : []))
  const receive = (origin: string, ...times: number[]) => {
    const fields = { source: utf8(origin), name: utf8(origin), id: origin.length }
    for (const lamportTime of times) lone.receive(queryMessage({ ...fields, lamportTime }))
    return handled()
  }
  /** Responds to the inquiries so far. */
  const confirm = () => {
    const inquiry = new QueryCursor()
    for (const mail of lone.toDetector.splice(0)) {
      if (mail.type !== 'send') continue
      eachOutgoing(mail.bytes, (bytes, ip) => {
        if (ip !== '10.0.0.9' || !readQuery(inquiry, bytes, 2, bytes.length)) return
        const writer = new Writer()
        writer.byte(MESSAGE.user)
        const { lamportTime, id } = inquiry
        writeResponse(writer, { lamportTime, id, flags: 0, from: utf8('member'), payload: null })
        lone.receive(writer.copy())
      })
    }
    return handled()
  }
  return { lone, merge, receive, handled, confirm }
}

test('a new member doubts the old times of a member, but not those of an agent', () => {
  const { merge, receive } = scene()
  merge(10)
  assert.deepEqual(receive('member', 9, 10), ['member@10'])
  assert.deepEqual(receive('agent', 9), ['agent@9'])
})

const SIGNS: Record<string, Partial<State>> = { entry: WITH_SELF, intent: { statuses: [['self', 3]] } }
for (const [sign, state] of Object.entries(SIGNS))
  test(`an ${sign} with its name in the first state puts the old times of agents in doubt`, () => {
    const { merge, receive } = scene()
    merge(10, state)
    assert.deepEqual(receive('agent', 9, 10), ['agent@10'])
  })

test('keeps the queries that overtake the first state, and then handles the new ones once', () => {
  const { lone, merge, receive, handled, confirm } = scene()
  lone.receive(alive({ incarnation: 1, name: 'member', address: [127, 0, 1, 109] }))
  assert.deepEqual([...receive('agent', 9, 11), ...receive('member', 8, 10)], [])
  lone.toDetector.length = 0
  receive('member', 10)
  merge(10, WITH_SELF)
  assert.deepEqual(handled(), ['agent@11', 'member@10'])
  assert.deepEqual([...confirm(), ...receive('agent', 9, 11), ...receive('member', 8, 10)], [])
})

test('drops a kept query that has timed out before the first state', () => {
  const { lone, merge, receive, handled } = scene()
  receive('agent', 10)
  lone.advance(1_001)
  merge(10)
  assert.deepEqual(handled(), [])
})

test('does not handle a query again that was confirmed before the first state', () => {
  const { merge, receive, confirm } = scene()
  receive('member', 10)
  assert.deepEqual(confirm(), ['member@10'])
  merge(10)
  assert.deepEqual(receive('member', 10), [])
})

test('does not handle a query again that is confirmed after its doubt has ended', () => {
  const { lone, merge, receive, confirm } = scene()
  merge(1)
  receive('late', 1)
  lone.receive(alive({ incarnation: 1, name: 'late', versions: OLD_VERSIONS }))
  assert.deepEqual([receive('late', 1), confirm()], [['late@1'], []])
})

test('a later state adds doubt, for agents only if an earlier process was detected since the last one', () => {
  const { lone, merge, receive } = scene()
  merge(1)
  lone.receive(alive({ incarnation: 7, name: 'self', address: [127, 0, 0, 1] }))
  merge(5)
  merge(10, { statuses: [['self', 3]] })
  merge(2)
  assert.deepEqual([...receive('member', 9), ...receive('agent', 4, 5)], ['agent@5'])
})

test('no state adds doubt after a query that was not in doubt', () => {
  const { merge, receive } = scene()
  merge(1)
  receive('member', 1)
  merge(10)
  assert.deepEqual([...receive('member', 2), ...receive('unlisted', 3)], ['member@2', 'unlisted@3'])
})

test('the query of an unlisted member stays in doubt when that member is listed', () => {
  const { lone, merge, receive } = scene()
  merge(1)
  assert.deepEqual(receive('unlisted', 4), [])
  lone.receive(alive({ incarnation: 1, name: 'unlisted' }))
  assert.deepEqual(receive('unlisted', 4, 5), ['unlisted@5'])
})

test('a clock that is too far ahead adds no doubt', () => {
  const { merge, receive } = scene()
  merge(2 ** 50, WITH_SELF)
  assert.deepEqual(receive('agent', 1), ['agent@1'])
})

test('needs no state after a crash of its actors, but does with a new snapshot', () => {
  const restored = { memberTime: 0, eventTime: 0, queryTime: 0, members: [] }
  const crash = { incarnation: 1, knownMembers: new Uint8Array(0), seeds: [] }
  assert.deepEqual(scene(new LoneGossip({}, undefined, restored)).receive('agent', 1), [])
  assert.deepEqual(scene(new LoneGossip({}, undefined, { ...restored, crash })).receive('agent', 1), [
    'agent@1',
  ])
})

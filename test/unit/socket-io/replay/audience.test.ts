/** The operations run on Socket.IO's own adapter. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Adapter } from 'socket.io-adapter'
import { type Operation, type Peer, TYPE } from '../../../../src/socket-io/protocol.ts'
import { Audience } from '../../../../src/socket-io/replay/audience.ts'
import { operation, peer } from './scene.ts'

const SENT_ON = 1_000
const [WEB, SIBLING, OTHER] = [peer('web', 1), peer('web', 2), peer('other', 1)]
const JOIN = operation(TYPE.join, ['ann'], ['team'])
const LEAVE = operation(TYPE.leave, ['ann'], ['team'])

function scene() {
  const sockets = new Map()
  const adapter = new Adapter({ sockets, server: {} })
  const audience = new Audience()
  const log: string[] = []
  const connect = (id: string, issued: number, ...names: string[]) => {
    adapter.addAll(id, new Set([id, ...names]))
    const conn = { close: () => log.push(`${id} reconnects`) }
    const join = (room: string) => log.push(`${id} ${room}`)
    sockets.set(id, {
      id,
      conn,
      handshake: { issued },
      rooms: adapter.sids.get(id),
      join: () => join('gets it'),
    })
  }
  /** Returns what has happened. */
  const fetch = (fetched: Operation, ageMs = 5_000, from: Peer = WEB) => {
    audience.runFetched(
      adapter,
      from,
      fetched,
      { at: performance.now() - ageMs, date: SENT_ON },
      {
        run: ({ data: { opts } }) =>
          adapter.addSockets({ rooms: new Set(opts.rooms), except: new Set(opts.except) }, []),
        onLoss: () => log.push('loss'),
      },
    )
    return log.splice(0)
  }
  return { adapter, audience, connect, fetch }
}

const RECONNECTS = ['loss', 'ann reconnects']
const CASES: [name: string, Operation, rooms: string[], ifLater: string[], ifTooOld: string[]][] = [
  ['a broadcast', operation(TYPE.broadcast, ['ann']), [], [], RECONNECTS],
  ['a disconnect', operation(TYPE.disconnect, []), [], RECONNECTS, RECONNECTS],
  ['a join', JOIN, [], [], RECONNECTS],
  ['a join without an effect', JOIN, ['team'], [], []],
  ['a leave', LEAVE, ['team'], RECONNECTS, RECONNECTS],
  ['a leave of one of two rooms', operation(TYPE.leave, [], ['a', 'b']), ['b'], RECONNECTS, RECONNECTS],
  ['a leave without an effect', LEAVE, [], [], []],
]
for (const [name, fetched, rooms, ifLater, ifTooOld] of CASES)
  test(`${name} treats a client by their times`, () => {
    const effect = (issued: number, ageMs: number) => {
      const { connect, fetch } = scene()
      connect('ann', issued, ...rooms)
      return fetch(fetched, ageMs)
    }
    assert.deepEqual(effect(SENT_ON, 110_000), ['ann gets it'])
    assert.deepEqual(effect(SENT_ON + 1, 110_000), ifLater)
    assert.deepEqual(effect(SENT_ON, 120_001), ifTooOld)
    assert.deepEqual(effect(SENT_ON + 1, 120_001), ifLater)
  })

test('an old operation concerns only the clients that it selects', () => {
  const { connect, fetch } = scene()
  connect('ann', 0, 'b')
  connect('excepted', 0, 'a', 'muted')
  connect('elsewhere', 0)
  const data = { opts: { rooms: ['a', 'b'], except: ['muted'] } }
  assert.deepEqual(fetch({ type: TYPE.broadcast, nsp: '/', data }, 121_000), RECONNECTS)
  assert.deepEqual(fetch(operation(TYPE.broadcast, ['empty']), 121_000), [])
})

test('spares a later client that has left its own room, keeps the exceptions, and leaves no room behind', () => {
  const { adapter, connect, fetch } = scene()
  connect('ann', 0)
  connect('muted', 0)
  connect('later', SENT_ON + 1)
  adapter.del('later', 'later')
  const data = { opts: { rooms: [], except: ['muted'] } }
  assert.deepEqual(fetch({ type: TYPE.broadcast, nsp: '/', data }), ['ann gets it'])
  assert.deepEqual([...adapter.rooms.keys()], ['ann', 'muted'])
})

test('an old serverSideEmit() is a loss, also without clients', () => {
  assert.deepEqual(scene().fetch(operation(TYPE.serverSideEmit, []), 121_000), ['loss'])
})

test('a later change of the same client and room overtakes, unless it is of the same process', () => {
  const effect = (later: Operation, from: Peer) => {
    const { adapter, audience, connect, fetch } = scene()
    for (const id of ['ann', 'bob']) connect(id, 0)
    audience.onOperation(adapter, from, later)
    return fetch(JOIN)
  }
  for (const from of [SIBLING, OTHER]) assert.deepEqual(effect(LEAVE, from), RECONNECTS)
  assert.deepEqual(effect(LEAVE, WEB), ['ann gets it'])
  assert.deepEqual(effect(operation(TYPE.leave, ['bob'], ['team']), OTHER), ['ann gets it'])
  assert.deepEqual(effect(operation(TYPE.leave, ['ann'], ['lobby']), OTHER), ['ann gets it'])
})

test('compares fetched changes by their times, and remembers the latest', () => {
  const { connect, fetch } = scene()
  connect('ann', 0)
  fetch(LEAVE, 20_000, OTHER)
  fetch(LEAVE, 60_000, SIBLING)
  assert.deepEqual(fetch(JOIN, 40_000), RECONNECTS)
  assert.deepEqual(fetch(JOIN, 10_000), ['ann gets it'])
})

test('remembers the last 100 rooms of a client', () => {
  const { adapter, audience, connect, fetch } = scene()
  connect('ann', 0)
  const rooms = Array.from({ length: 101 }, (_, i) => `room-${i}`)
  audience.onOperation(adapter, OTHER, operation(TYPE.leave, [], rooms))
  assert.deepEqual(fetch(operation(TYPE.join, [], ['room-1'])), RECONNECTS)
  assert.deepEqual(fetch(operation(TYPE.join, [], ['room-0'])), ['ann gets it'])
})

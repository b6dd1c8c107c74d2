/** How often links wake up, and how much they visit then. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ending } from '../../../src/links/ending.ts'
import { Links } from '../../../src/links/links.ts'
import type { InboundLink } from '../../../src/links/receiving/inbound-link.ts'
import type { Inbox } from '../../../src/links/receiving/inbox.ts'
import type { Receiver } from '../../../src/links/receiving/receiver.ts'
import type { Responses } from '../../../src/links/receiving/responses.ts'
import type { BroadcastBatcher } from '../../../src/links/sending/broadcast-batcher.ts'
import type { Ledger } from '../../../src/links/sending/ledger.ts'
import type { Peer } from '../../../src/links/sending/peer.ts'
import type { Sender } from '../../../src/links/sending/sender.ts'
import type { RequestOptions } from '../../../src/links/types.ts'
import { memberRecord } from '../../support/member-record.ts'
import { fake, surroundings } from './surroundings.ts'

function ending(fields: Partial<Peer> = {}, ledger: Partial<Ledger> = {}) {
  const around = surroundings()
  const log: string[] = []
  const peer = fake<Peer>({
    mayReceive: true,
    ledger: fake<Ledger>(ledger),
    askToConfirm: () => log.push('asked'),
    ...fields,
  })
  const sender = fake<Sender>({
    peers: [peer],
    unsettledPeers: [],
    batcher: fake<BroadcastBatcher>({ stop: () => log.push('unbatched') }),
  })
  const receiver = fake<Receiver>({ links: new Set(), inbox: fake<Inbox>({ isIdle: true }) })
  return { ...around, log, peer, receiver, end: new Ending(around.context, sender, receiver) }
}

test('checks the peers once per turn with progress, and only during a wait', async () => {
  const { end, peer, log, turn, tasks, timers } = ending()
  const settled = end.settleMessages()
  assert.deepEqual(log.splice(0), ['unbatched', 'asked'])
  for (const isSettled of [false, true]) {
    Object.assign(peer, { isSettled })
    end.onProgress()
    end.onProgress()
    turn()
    assert.deepEqual(log.splice(0), ['asked'])
  }
  await settled
  end.onProgress()
  assert.deepEqual(tasks.length, 0)
  turn(5)
  await Promise.resolve()
  assert.deepEqual(log, [])
  assert.equal(timers.size, 0)
})

test('waits for unsent responses and missed messages, until it is closed', async () => {
  const { end, receiver, timers, turn } = ending({ isSettled: true }, { hasUnsentMessages: true })
  receiver.links.add(
    fake<InboundLink>({ sync() {}, isDelivered: true, responses: fake<Responses>({ bytes: 1 }) }),
  )
  const waits = [end.flush(), end.finishSending()]
  assert.deepEqual(timers.size, 2)
  end.close()
  turn(5)
  await Promise.all(waits)
})

function alone() {
  const around = surroundings({ nodeName: 'a', member: () => undefined })
  const links = new Links(around.environment)
  const request = (options: RequestOptions) =>
    links.sender.request('b', 't', '', options).catch(() => undefined)
  return { ...around, links, request }
}

test('sets one timer for the earliest deadline, and ticks every 500 ms regardless', async (t) => {
  const { links, request, timers, turn } = alone()
  const { mock } = t.mock.method(links.receiver, 'tick')
  void request({ timeout: 100 })
  const before = [...timers]
  for (const timeout of [100, 110]) void request({ timeout })
  assert.deepEqual([...timers], before)
  turn(100)
  assert.deepEqual([...timers.values()], [1_110])
  assert.equal(mock.callCount(), 0)
  turn(400)
  assert.deepEqual(mock.callCount(), 1)
  const [late] = timers.keys()
  await links.close(new Error())
  late()
  turn(500)
  void request({ timeout: 1 })
  assert.equal(timers.size, 0)
  assert.equal(mock.callCount(), 1)
})

test('lets timeouts be 1 ms late for every 250 pending requests', () => {
  const { request, timers, turn } = alone()
  for (let i = 0; i < 500; i++) void request({ timeout: i === 0 ? 10 : 11 })
  turn(10)
  assert.deepEqual([...timers.values()], [1_012])
})

test('looks up the members of a list once, and again after it has forgotten one', (t) => {
  const {
    links: { sender },
    turn,
  } = alone()
  const { mock } = t.mock.method(sender, 'destination')
  const members = [memberRecord('b')]
  for (const lookups of [1, 2]) {
    for (let i = 0; i < 3; i++) void sender.publish('t', '', members)
    assert.deepEqual(mock.callCount(), lookups)
    for (let i = 0; i < 3; i++) turn(500)
  }
})

test('asks who has joined only after a recent broadcast', () => {
  const { links, turn } = alone()
  let asked = 0
  const change = () =>
    links.onMembersChanged({
      joined: () => {
        asked += 1
        return []
      },
      failures: new Map(),
    })
  change()
  void links.sender.publish('t', '', [])
  change()
  turn(3_600_000)
  change()
  assert.deepEqual(asked, 1)
})

test('refuses what is no ID of a process', () => {
  const { sender } = alone().links
  for (const process of [-1, 1.5, 2 ** 32, 1n])
    assert.throws(() => sender.publish('t', '', 'b', { process: process as number }), /ID of a process/)
})

/**
 * Members that restart between two probes: which of their messages show a restart, and which do
 * not. Serf does not notice such restarts.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ProcessStamp } from '../../../../src/wire/messages/process-stamp.ts'
import {
  alive,
  dead,
  hex,
  joinIntent,
  LoneGossip,
  leaveIntent,
} from '../../../support/actors/gossip-alone.ts'

/** A cluster with a member that joined once, a minute ago. */
function withPeer(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 3, name: 'peer' }), joinIntent('peer', 5))
  lone.advance(60_000)
  return lone
}

const restarts = (lone: LoneGossip) =>
  lone.toDispatch.flatMap((mail) =>
    mail.type === 'notice' && mail.notice.type === 'member-restart' ? [mail.notice] : [],
  )

const AGAIN = [alive({ incarnation: 4, name: 'peer' }), joinIntent('peer', 9)] as const

test('reports a restart after a higher incarnation and a new join intent', () => {
  for (const words of [AGAIN, [...AGAIN].reverse()]) {
    const lone = withPeer()
    lone.receive(words[0])
    assert.deepEqual(restarts(lone), [])
    lone.advance(3_000)
    lone.receive(words[1], ...AGAIN)
    const [{ name, incarnation, previous }, ...more] = restarts(lone)
    assert.equal(name, 'peer')
    assert.equal(incarnation, 4)
    assert.equal(previous.incarnation, 3)
    assert.deepEqual(more, [])
  }
})

test('reports the first incarnation before several restarts', () => {
  const lone = withPeer()
  lone.receive(
    alive({ incarnation: 4, name: 'peer' }),
    alive({ incarnation: 5, name: 'peer' }),
    joinIntent('peer', 9),
  )
  assert.deepEqual(
    restarts(lone).map(({ incarnation, previous }) => [previous.incarnation, incarnation]),
    [[3, 5]],
  )
})

test('reports no restart for one sign alone', () => {
  const cases: ((lone: LoneGossip) => void)[] = [
    (lone) => lone.receive(AGAIN[0]),
    (lone) => lone.receive(AGAIN[1]),
    (lone) => {
      lone.receive(AGAIN[0])
      lone.advance(6_000)
      lone.receive(AGAIN[1])
    },
    (lone) => lone.receive(leaveIntent('peer', 8), ...AGAIN),
    (lone) => {
      lone.receive(dead('peer', 3, 'other'))
      lone.receive(...AGAIN)
    },
    (lone) => {
      lone.receive(
        alive({ incarnation: 1, name: 'new' }),
        joinIntent('new', 9),
        alive({ incarnation: 2, name: 'new' }),
      )
    },
  ]
  for (const [i, happen] of cases.entries()) {
    const lone = withPeer()
    happen(lone)
    assert.deepEqual(restarts(lone), [], `case ${i}`)
  }
})

test('keeps at most 1,024 signs when 10,000 members restart at once', () => {
  const lone = withPeer()
  for (let i = 0; i < 10_000; i++)
    lone.receive(alive({ incarnation: 1, name: `m${i}` }), joinIntent(`m${i}`, 5))
  for (let i = 0; i < 10_000; i++) lone.receive(alive({ incarnation: 2, name: `m${i}` }))
  for (let i = 0; i < 10_000; i++) lone.receive(joinIntent(`m${i}`, 9))
  assert.equal(restarts(lone).length, 1_024)
})

const OLD: ProcessStamp = { id: 11, generation: 100, since: 1, incarnation: 1, isShared: false }
const NEW: ProcessStamp = { id: 22, generation: 200, since: 2, incarnation: 2, isShared: false }

const stamped = (stamp: ProcessStamp) => alive({ incarnation: stamp.incarnation, name: 'peer', stamp })
/** As a Serf agent forwards it. */
const stripped = (incarnation: number) => alive({ incarnation, name: 'peer' })
const intent = (lamportTime: number, stamp: ProcessStamp, port = 7946) =>
  joinIntent('peer', lamportTime, { stamp, address: Uint8Array.of(127, 0, 0, 2), port })

function reportedAfter(messages: readonly Uint8Array[]): (number | undefined)[] {
  const lone = new LoneGossip()
  for (const message of messages) lone.receive(message)
  return restarts(lone).map((restart) => restart.process)
}

function orders<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]]
  return items.flatMap((item, i) => orders(items.toSpliced(i, 1)).map((rest) => [item, ...rest]))
}

test('reports a new process once, in any order of direct, forwarded and old messages', () => {
  for (const first of [stamped(OLD), stripped(1)])
    for (const direct of [[stamped(NEW)], []])
      for (const order of orders([...direct, stripped(2), intent(9, NEW), intent(5, OLD)]))
        assert.deepEqual(reportedAfter([first, ...order, stamped(OLD), ...order]), [NEW.id])
})

test('reports no restart for a member that has failed and returned, in any order', () => {
  for (const direct of [[stamped(NEW)], []])
    for (const order of orders([...direct, stripped(2), intent(9, NEW), stamped(OLD)]))
      assert.deepEqual(reportedAfter([stamped(OLD), dead('peer', 1, 'other'), ...order]), [])
})

test('reports no restart for new tags and a join, or for the intent of a rival', () => {
  const updated = { ...OLD, incarnation: 2 }
  for (const first of [stamped(OLD), stripped(1)])
    for (const order of orders([stripped(2), intent(9, updated), intent(10, NEW, 7947)]))
      assert.deepEqual(reportedAfter([first, intent(5, OLD), ...order]), [])
})

test('reports no earlier process that has a higher incarnation, and tells the member', () => {
  const lone = new LoneGossip()
  const young = { ...NEW, since: 1, incarnation: 1 }
  lone.receive(stamped(young), stamped({ ...OLD, since: 3, incarnation: 5 }))
  assert.ok(lone.sentTo(7946).includes(hex(alive({ incarnation: 5, name: 'peer', stamp: young }))))
  lone.receive(stamped({ ...NEW, since: 6, incarnation: 6 }))
  assert.deepEqual(restarts(lone), [])
})

test('reports the restart of a shared member without a process', () => {
  assert.deepEqual(reportedAfter([stamped(OLD), stamped({ ...NEW, isShared: true })]), [undefined])
})

test('outranks an earlier process whose clock was ahead', () => {
  const lone = new LoneGossip()
  const stamp = { ...OLD, generation: 2 ** 30, incarnation: 4 }
  lone.receive(alive({ incarnation: 4, name: 'self', address: [127, 0, 0, 1], stamp }))
  const { members, self } = lone.gossip.context
  const own = { id: 1, generation: 2 ** 30 + 1, since: 5, incarnation: 5, isShared: false }
  assert.deepEqual(members.stamp(self.row), { ...own, comparesLists: true })
})

test('orders processes across the wrap of their generations', () => {
  const reported = (old: number, generation: number) =>
    reportedAfter([stamped({ ...OLD, generation: old }), stamped({ ...NEW, generation })])
  assert.deepEqual(reported(2 ** 32 - 1, 0), [NEW.id])
  assert.deepEqual(reported(0, 2 ** 32 - 1), [])

  const lone = new LoneGossip()
  const { members, self } = lone.gossip.context
  const own = [1, 2, 3, 4].map((quarter) => {
    const stamp = { ...OLD, generation: quarter * 2 ** 30 - 1, incarnation: 4 * quarter }
    lone.receive(alive({ incarnation: stamp.incarnation, name: 'self', address: [127, 0, 0, 1], stamp }))
    return members.stamp(self.row)?.generation
  })
  assert.deepEqual(own, [2 ** 30, 2 ** 31, 3 * 2 ** 30, 0])
})

test('does not report a process that stays below the newest incarnation of the known one', () => {
  const known = [stamped(OLD), stamped({ ...OLD, incarnation: 5 }), intent(5, OLD)]
  assert.deepEqual(reportedAfter([...known, intent(9, NEW)]), [])
  assert.deepEqual(reportedAfter([...known, stamped({ ...NEW, incarnation: 6 })]), [NEW.id])
})

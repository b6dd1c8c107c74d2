/**
 * Member events that nobody hears are skipped. An iterator that begins later must still get the
 * members as the events so far show them.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EventQueue } from '../../../../src/cluster/events/event-queue.ts'
import { DeliveredMembers } from '../../../../src/cluster/members/delivered-members.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import { EVENT, STATUS, writeMemberRecord } from '../../../../src/mail/event-records.ts'
import type { EventDelivery } from '../../../../src/mail/mail.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { utf8 } from '../../../support/text.ts'

const REST = { type: 'events', told: 'all', lagged: 0, folded: 0 } as const

/** The join of one member, whose row is the number of the event. */
function joinOf(row: number): EventDelivery {
  const pack = new ByteBuffer()
  writeMemberRecord(pack, EVENT.memberJoin, {
    ...{ row, incarnation: 1, status: STATUS.alive, instance: 1, statusTime: 1, port: 7946 },
    versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
    address: Uint8Array.of(10, 0, 0, row),
    name: utf8(`member-${row}`),
    meta: new Uint8Array(0),
  })
  return {
    ...REST,
    seq: 4 * row,
    through: row,
    buffers: [pack.takeShared()],
    runs: [0, 0, 1],
    notices: [],
  }
}

/** An application that hears user events only. `turn` runs the next turn of its event loop. */
function application() {
  const mirror = new Mirror()
  const delivered = new DeliveredMembers(mirror)
  const handled: number[] = []
  let turn: () => void = () => undefined
  const sink = {
    isUsed: true,
    wants: (type: string) => type === 'user-event',
    emit: () => assert.fail('nobody hears this event'),
    restarted: () => undefined,
    dropped: () => undefined,
    onUncountedLoss: () => undefined,
    respond: async () => undefined,
  }
  const later = (work: () => void) => {
    turn = work
  }
  const queue = new EventQueue(sink, { now: () => 0, date: () => 0, defer: later }, delivered, (number) =>
    handled.push(number),
  )
  queue.open()
  return { mirror, delivered, queue, handled, turn: () => turn() }
}

const namesOf = (delivered: DeliveredMembers) => delivered.members().map(({ name }) => name)

test('skips all member events that wait, and then continues from the members of the mirror', () => {
  const { mirror, delivered, queue, handled, turn } = application()
  for (const delivery of [joinOf(1), joinOf(2)]) {
    mirror.apply(delivery.buffers[0], delivery.through)
    queue.add(delivery)
  }
  assert.deepEqual(namesOf(delivered), [])
  turn()
  assert.equal(delivered.isBehind, false)
  assert.deepEqual(namesOf(delivered), ['member-1', 'member-2'])
  assert.deepEqual(handled, [4, 8])
})

test('reads them while the mirror is ahead', () => {
  const { mirror, delivered, queue, turn } = application()
  const [first, second] = [joinOf(1), joinOf(2)]
  mirror.apply(first.buffers[0], first.through)
  queue.add(first)
  mirror.apply(second.buffers[0], second.through)
  turn()
  assert.deepEqual(namesOf(delivered), ['member-1'])
})

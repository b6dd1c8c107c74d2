/**
 * Join events that are held during a merge, until the rest of the state has told the
 * member's Lamport time.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Outbox } from '../../../src/gossip/outbox.ts'
import { MemberTable } from '../../../src/gossip/table/member-table.ts'
import { EVENT, EventReader, STATUS } from '../../../src/mail/event-records.ts'
import { LocalNode } from '../../../src/mail/local-node.ts'
import type { ToDispatch } from '../../../src/mail/mail.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { utf8 } from '../../support/text.ts'

/** Two members that have just joined while join events are held. */
function merging() {
  const told: ToDispatch[] = []
  const table = new MemberTable(new SeededRandom(1))
  const dispatch = { send: (mail: ToDispatch) => told.push(mail), backlog: () => 0 }
  const clock = { now: 0 }
  const outbox = new Outbox(
    { members: table, self: new LocalNode(), clock },
    { detector: { send: () => undefined, backlog: () => 0 }, dispatch, reply: () => undefined },
  )
  const rows = ['one', 'other'].map((name) => table.add(utf8(name), 0, name.length))
  outbox.holdsJoins = true
  for (const row of rows) {
    table.setVersions(row, Uint8Array.of(1, 5, 2, 2, 5, 5), 0)
    table.setStatus(row, STATUS.alive)
    outbox.addMemberEvent(EVENT.memberJoin, row)
  }
  outbox.holdsJoins = false
  /** Each event as «kind row status time». */
  const events = () => {
    clock.now += 1_000
    outbox.flush()
    return told.splice(0).flatMap((mail) => (mail.type === 'events' ? read(mail.bytes) : []))
  }
  return { table, outbox, rows, events }
}

function read(bytes: Uint8Array): string[] {
  const events: string[] = []
  for (const reader = new EventReader(bytes); !reader.atEnd; reader.next())
    events.push(`${reader.kind} ${reader.row} ${reader.status} ${reader.statusTime}`)
  return events
}

test('holds a join event until the Lamport time of the member is known', () => {
  const { table, outbox, rows, events } = merging()
  assert.deepEqual(events(), [])
  assert.equal(outbox.lastEvent, 0)
  table.setStatusTime(rows[1], 9)
  outbox.addMemberEvent(EVENT.memberState, rows[1])
  assert.deepEqual(events(), [`${EVENT.memberJoin} ${rows[1]} ${STATUS.alive} 9`])
  outbox.addMemberEvent(EVENT.memberState, rows[1])
  assert.deepEqual(
    events(),
    [`${EVENT.memberState} ${rows[1]} ${STATUS.alive} 9`],
    'told as ever from then on',
  )
})

test('reports a join before the end of a member whose join was held', () => {
  const { table, outbox, rows, events } = merging()
  table.status[rows[0]] = STATUS.failed
  outbox.addMemberEvent(EVENT.memberFailed, rows[0])
  assert.deepEqual(events(), [
    `${EVENT.memberJoin} ${rows[0]} ${STATUS.alive} 0`,
    `${EVENT.memberFailed} ${rows[0]} ${STATUS.failed} 0`,
  ])
})

test('releases held join events in portions', () => {
  const { outbox, rows, events } = merging()
  assert.equal(outbox.releaseJoins(1), true)
  assert.equal(outbox.releaseJoins(1), false)
  assert.deepEqual(
    events(),
    rows.map((row) => `${EVENT.memberJoin} ${row} ${STATUS.alive} 0`),
  )
  assert.equal(outbox.releaseJoins(1), false)
  assert.deepEqual(events(), [])
})

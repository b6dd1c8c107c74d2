/**
 * Delivery: nothing is changed while the application keeps up. For a slow one member events are
 * folded, and user events are limited.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Delivery } from '../../../../src/dispatch/delivery/delivery.ts'
import { type DeliveredState, isLegal, stateAfter } from '../../../../src/mail/event-folding.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  writeMemberRecord,
  writeUserEvent,
} from '../../../../src/mail/event-records.ts'
import type { EventDelivery, MirrorUpdate } from '../../../../src/mail/mail.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { checkAfterTest } from '../../../support/actors/check-after-test.ts'
import { userEvent } from '../../../support/actors/user-event.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'

const STATUS_AFTER: Partial<Record<number, number>> = { [EVENT.memberFailed]: 4, [EVENT.memberLeave]: 3 }

function member(pack: ByteBuffer, kind: MemberEventKind, row: number, incarnation = 1, instance = 1): void {
  writeMemberRecord(pack, kind, {
    row,
    incarnation,
    status: STATUS_AFTER[kind] ?? 1,
    instance,
    statusTime: 0,
    port: 7946,
    versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
    address: Uint8Array.of(127, 0, 0, 1),
    name: utf8(`m${row}.${instance}`),
    meta: utf8(''),
  })
}

function event(pack: ByteBuffer, time: number, payload = ''): void {
  writeUserEvent(pack, time, 'single', userEvent('deploy', payload))
}

function facts(write: (pack: ByteBuffer) => void): Uint8Array {
  const pack = new ByteBuffer()
  write(pack)
  return pack.take()
}

/** The events of a delivery, as kind and row, or kind and time. */
function heard(news: EventDelivery): string[] {
  const events: string[] = []
  for (let i = 0; i < news.runs.length; i += 3) {
    const reader = new EventReader(news.buffers[news.runs[i]], news.runs[i + 1])
    for (let left = news.runs[i + 2]; left > 0; left--, reader.next()) {
      events.push(reader.isMember ? `${reader.kind} m${reader.row}` : `${reader.kind} @${reader.lamportTime}`)
    }
  }
  return events
}

function delivery(): { delivery: Delivery; news: EventDelivery[]; mirror: MirrorUpdate[] } {
  const news: EventDelivery[] = []
  const mirror: MirrorUpdate[] = []
  const send = (one: EventDelivery | MirrorUpdate) => {
    if (one.type === 'events') news.push(one)
    else mirror.push(one)
  }
  const delivery = new Delivery(send)
  checkAfterTest(delivery, () => {
    delivery.acknowledge(Number.MAX_SAFE_INTEGER)
    delivery.onMirrorApplied(Number.MAX_SAFE_INTEGER)
  })
  return { delivery, news, mirror }
}

/** A delivery whose application has not handled any of eight deliveries. */
function stuck() {
  const parts = delivery()
  for (let i = 1; i <= 8; i++)
    parts.delivery.add(
      facts((pack) => event(pack, i)),
      0,
    )
  assert.equal(parts.news.length, 8)
  return parts
}

test('passes the buffer on while the application keeps up', () => {
  const { delivery: one, news } = delivery()
  const bytes = facts((pack) => {
    member(pack, EVENT.memberJoin, 1)
    event(pack, 7)
    member(pack, EVENT.memberState, 1, 2)
    member(pack, EVENT.memberUpdate, 1, 3)
  })
  one.add(bytes, 3)
  assert.equal(news[0].buffers[0], bytes)
  assert.equal(news[0].through, 3)
  assert.deepEqual(heard(news[0]), [
    `${EVENT.memberJoin} m1`,
    `${EVENT.userEvent} @7`,
    `${EVENT.memberUpdate} m1`,
  ])
})

test('sends at most eight deliveries before one is handled', () => {
  const { delivery: one, news } = stuck()
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 1)),
    1,
  )
  one.add(
    facts((pack) => event(pack, 9)),
    1,
  )
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 2)),
    2,
  )
  assert.equal(news.length, 8)
  one.acknowledge(1)
  assert.equal(news.length, 9)
  assert.deepEqual(heard(news[8]), [
    `${EVENT.memberJoin} m1`,
    `${EVENT.userEvent} @9`,
    `${EVENT.memberJoin} m2`,
  ])
  assert.equal(news[8].through, 2)
  assert.equal(one.waiting, 0)
})

test('folds the events of a member for a slow application', () => {
  const { delivery: one, news, mirror } = stuck()
  for (let i = 1; i <= 1_000; i++) {
    one.add(
      facts((pack) => member(pack, i % 2 === 1 ? EVENT.memberJoin : EVENT.memberFailed, 1, i)),
      i,
    )
  }
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 1, 1_001)),
    1_001,
  )
  assert.equal(one.waiting, 1)
  assert.equal(mirror.length, 8, 'the mirror has eight on their way, whatever listeners do')
  one.onMirrorApplied(8)
  assert.equal(mirror.length, 9)
  assert.deepEqual(
    [mirror[8].bytes.length, new EventReader(mirror[8].bytes).incarnation],
    [new EventReader(mirror[8].bytes).length, 1_001],
    'of what waited it gets the last picture alone',
  )
  assert.equal(mirror[8].through, 1_001)
  one.acknowledge(8)
  assert.deepEqual(heard(news[8]), [`${EVENT.memberJoin} m1`])
  assert.equal(news[8].buffers[0].length, 0, 'and none twice')
  assert.equal(news[8].folded, 1_000)
  assert.deepEqual([news[0].told, news[8].told], ['all', 'all'])
})

test('sends records to the mirror together with their events', () => {
  const { delivery: one, news, mirror } = stuck()
  for (let i = 1; i <= 20; i++)
    one.add(
      facts((pack) => member(pack, EVENT.memberJoin, i)),
      i,
    )
  assert.equal(mirror.length, 8)
  one.acknowledge(8)
  const rows: number[] = []
  for (const reader = new EventReader(news[8].buffers[0]); !reader.atEnd; reader.next()) rows.push(reader.row)
  assert.deepEqual(rows, [9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20])
  assert.equal(heard(news[8]).length, 20)
  one.onMirrorApplied(8)
  assert.equal(mirror.length, 8, 'nothing is left to send')
})

test('never takes the mirror back to an older record', () => {
  const { delivery: one, news, mirror } = stuck()
  for (let incarnation = 1; incarnation <= 9; incarnation++)
    one.add(
      facts((pack) => member(pack, EVENT.memberState, 1, incarnation)),
      incarnation,
    )
  assert.equal(mirror.length, 8, 'the ninth waits')
  one.acknowledge(8)
  one.add(
    facts((pack) => member(pack, EVENT.memberState, 1, 10)),
    10,
  )
  one.onMirrorApplied(8)
  const later = [
    ...news.slice(8).flatMap(({ buffers }) => buffers),
    ...mirror.slice(8).map(({ bytes }) => bytes),
  ]
  const incarnations = later.flatMap((bytes) =>
    bytes.length > 0 ? [new EventReader(bytes).incarnation] : [],
  )
  assert.equal(incarnations.at(-1), 10)
})

test('folds nothing for a reader without loss, up to the limit', () => {
  const { delivery: one, news } = stuck()
  one.allowFolding(false)
  const flap = (times: number) => {
    for (let i = 1; i <= times; i++)
      one.add(
        facts((pack) => member(pack, i % 2 === 1 ? EVENT.memberJoin : EVENT.memberFailed, 1, i)),
        i,
      )
  }
  flap(1_000)
  one.acknowledge(8)
  assert.equal(heard(news[8]).length, 1_000)
  assert.equal(news[8].folded, 0)
  for (let i = 0; i < 7; i++)
    one.add(
      facts((pack) => event(pack, i)),
      0,
    )
  assert.equal(one.inFlight, 8)
  flap(65_536)
  assert.equal(one.waiting, 65_536)
  flap(2)
  assert.ok(one.waiting < 3, `${one.waiting} wait`)
  one.acknowledge(16)
  const last = news.at(-1)
  assert.ok(last !== undefined && last.folded + heard(last).length === 65_538)
})

test('drops the oldest user events beyond the limit', () => {
  const { delivery: one, news } = stuck()
  for (let i = 0; i < 70; i++) {
    one.add(
      facts((pack) => {
        for (let j = 0; j < 1_000; j++) event(pack, 1_000 + i * 1_000 + j)
      }),
      0,
    )
  }
  one.acknowledge(8)
  assert.equal(news[8].lagged, 70_000 - 65_536)
  const events = heard(news[8])
  assert.equal(events.length, 65_536)
  assert.equal(events.at(-1), `${EVENT.userEvent} @70999`)
})

test('limits the bytes of waiting user events', () => {
  const { delivery: one, news } = stuck()
  const payload = 'x'.repeat(9_000)
  for (let i = 0; i < 3_000; i++)
    one.add(
      facts((pack) => event(pack, i, payload)),
      0,
    )
  one.acknowledge(8)
  assert.ok(news[8].buffers[1].length <= 16 * 1024 * 1024)
  assert.equal(news[8].lagged + heard(news[8]).length, 3_000)
})

test('ignores credit for deliveries that were not sent', () => {
  const { delivery: one } = delivery()
  one.acknowledge(1_000_000)
  assert.equal(one.inFlight, 0)
  for (let i = 1; i <= 8; i++)
    one.add(
      facts((pack) => event(pack, i)),
      0,
    )
  assert.equal(one.inFlight, 8)
})

test('leaves out a member that came and was reaped unnoticed', () => {
  const { delivery: one, news } = stuck()
  for (const kind of [EVENT.memberJoin, EVENT.memberFailed]) {
    one.add(
      facts((pack) => {
        member(pack, kind, 1)
        member(pack, kind, 2)
      }),
      1,
    )
  }
  one.add(
    facts((pack) => member(pack, EVENT.memberReap, 2)),
    1,
  )
  one.acknowledge(8)
  one.add(
    facts((pack) => member(pack, EVENT.memberReap, 1)),
    2,
  )
  assert.deepEqual(news.slice(8).flatMap(heard), [
    `${EVENT.memberJoin} m1`,
    `${EVENT.memberFailed} m1`,
    `${EVENT.memberReap} m1`,
  ])
})

test('completes the events also when nothing is left of them', () => {
  const { delivery: one, news } = stuck()
  for (const kind of [EVENT.memberJoin, EVENT.memberFailed, EVENT.memberReap])
    one.add(
      facts((pack) => member(pack, kind, 1)),
      1,
    )
  one.acknowledge(8)
  assert.deepEqual(
    news.slice(8).map((last) => [heard(last), last.folded, last.told]),
    [[[], 3, 'all']],
  )
})

test('shows the status of the time in each folded event', () => {
  const { delivery: one, news } = delivery()
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 1)),
    1,
  )
  for (let i = 2; i <= 8; i++)
    one.add(
      facts((pack) => event(pack, i)),
      1,
    )
  for (const kind of [EVENT.memberFailed, EVENT.memberJoin])
    one.add(
      facts((pack) => member(pack, kind, 1)),
      2,
    )
  one.acknowledge(8)
  const reader = new EventReader(news[8].buffers[1])
  assert.deepEqual([reader.kind, reader.status], [EVENT.memberFailed, 4])
  reader.next()
  assert.deepEqual([reader.kind, reader.status], [EVENT.memberJoin, 1])
})

test('separates two members that had the same row', () => {
  const { delivery: one, news } = delivery()
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 1)),
    1,
  )
  for (let i = 2; i <= 8; i++)
    one.add(
      facts((pack) => event(pack, i)),
      1,
    )
  for (const kind of [EVENT.memberFailed, EVENT.memberReap])
    one.add(
      facts((pack) => member(pack, kind, 1)),
      2,
    )
  one.add(
    facts((pack) => member(pack, EVENT.memberJoin, 1, 1, 2)),
    3,
  )
  one.acknowledge(8)
  const told: string[] = []
  for (const reader = new EventReader(news[8].buffers[1]); !reader.atEnd; reader.next()) {
    told.push(`${reader.kind} ${Buffer.from(reader.name)}`)
  }
  assert.deepEqual(told, [
    `${EVENT.memberFailed} m1.1`,
    `${EVENT.memberReap} m1.1`,
    `${EVENT.memberJoin} m1.2`,
  ])
})

const HAPPENINGS = [
  EVENT.memberJoin,
  EVENT.memberLeave,
  EVENT.memberFailed,
  EVENT.memberUpdate,
  EVENT.memberReap,
]

/**
 * The members as the application knows them after all deliveries, and the numbers of delivered and
 * lost user events. Each member event must be possible.
 */
function reckoned(news: readonly EventDelivery[]): {
  known: Map<string, DeliveredState>
  events: number
  lagged: number
} {
  const known = new Map<string, DeliveredState>()
  let events = 0
  for (const told of news) {
    for (let i = 0; i < told.runs.length; i += 3) {
      const reader = new EventReader(told.buffers[told.runs[i]], told.runs[i + 1])
      for (let left = told.runs[i + 2]; left > 0; left--, reader.next()) {
        if (reader.isMember) hearMember(known, reader)
        else events += 1
      }
    }
  }
  return { known, events, lagged: news.reduce((sum, told) => sum + told.lagged, 0) }
}

function hearMember(known: Map<string, DeliveredState>, { row, instance, kind }: EventReader): void {
  const name = `${row}.${instance}`
  const before = known.get(name) ?? 'nothing'
  assert.ok(isLegal(before, kind), `${name}: ${kind} for a host that thinks ${before}`)
  known.set(name, stateAfter(before, kind))
}

test('delivers a possible sequence for any history and pace', () => {
  const step = fc.record({
    row: fc.nat(2),
    choice: fc.nat(20),
    pace: fc.constantFrom('take', 'wait', 'wait', 'wait'),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const { delivery: one, news } = delivery()
      const truth: DeliveredState[] = ['nothing', 'nothing', 'nothing']
      const instances = [1, 1, 1]
      let sent = 0
      for (const { row, choice, pace } of steps) {
        const possible = HAPPENINGS.filter((kind) => isLegal(truth[row], kind))
        const kind = possible[choice % possible.length]
        truth[row] = stateAfter(truth[row], kind)
        sent += 1
        one.add(
          facts((pack) => {
            member(pack, kind, row, sent, instances[row])
            event(pack, sent)
          }),
          sent,
        )
        if (kind === EVENT.memberReap) instances[row] += 1
        if (pace === 'take') one.acknowledge(news.length)
      }
      one.acknowledge(news.length)
      one.acknowledge(news.length)
      const { known, events, lagged } = reckoned(news)
      assert.equal(events + lagged, sent)
      for (const [row, now] of truth.entries()) {
        const heardOf = known.get(`${row}.${instances[row]}`) ?? 'nothing'
        assert.equal(heardOf, now, `${row}`)
        for (let gone = 1; gone < instances[row]; gone++) {
          assert.equal(known.get(`${row}.${gone}`) ?? 'nothing', 'nothing', `${row}.${gone} was reaped`)
        }
      }
    }),
    { numRuns: 500 },
  )
})

test('frees the memory of dropped events', () => {
  setFlagsFromString('--expose-gc')
  const gc: () => void = runInNewContext('gc')
  const { delivery: one } = stuck()
  const payload = 'x'.repeat(9_000)
  gc()
  const before = process.memoryUsage().arrayBuffers
  // These are 144 MB, nine times the limit. The list has the waiting events, and at most
  // as many dropped ones.
  for (let i = 0; i < 16_000; i++)
    one.add(
      facts((pack) => event(pack, i, payload)),
      0,
    )
  // A collection frees buffers in the background, and the next one waits for that.
  let held = Number.POSITIVE_INFINITY
  for (let collections = 0; collections < 5 && held >= 64_000_000; collections++) {
    gc()
    held = process.memoryUsage().arrayBuffers - before
  }
  assert.ok(held < 64_000_000, `${held} bytes are held for ${one.waiting} events`)
})

/** Which results of comparing digests start a push/pull. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const STAMP = { id: 1, generation: 1, since: 1, incarnation: 1, isShared: false, comparesLists: true }

/** The peers have just arrived. Each has its row as its name and port. */
function arrived(peers: number): LoneGossip {
  const lone = new LoneGossip({ pushPullInterval: 3_600_000 })
  for (let row = 1; row <= peers; row++)
    lone.receive(alive({ incarnation: 1, name: `${row}`, port: row, stamp: STAMP }))
  return lone
}

function atRest(peers = 3): LoneGossip {
  const lone = arrived(peers)
  lone.advance(120_000)
  lone.dialled.length = 0
  return lone
}

function compare(lone: LoneGossip, row: number, difference: number): void {
  lone.gossip.receive({ type: 'list-compared', name: utf8(`${row}`), difference }, lone.now)
}

/** Returns the ports that are dialled, all of which refuse. */
function dialledAfter(lone: LoneGossip, differences: readonly number[], pauseMs = 500, row = 2): number[] {
  return differences.flatMap((difference) => {
    compare(lone, row, difference)
    const ports = lone.answerPings()
    lone.advance(pauseMs)
    return ports
  })
}

for (const [what, differences, pauseMs, ports] of [
  ['a difference that lasts, although other lists agree', [7, 0, 7], 500, [2]],
  ['nothing but differences', [7, 8, 9], 500, [2]],
  ['a difference that may be news on its way', [7, 7, 7, 0], 200, []],
  ['passing differences', [7, 8, 0, 9, 10, 0], 500, []],
  ['a difference that is rarely seen', [7, 0, 7], 3_000, []],
] as const)
  test(`starts ${ports.length} push/pulls for ${what}`, () =>
    assert.deepEqual(dialledAfter(atRest(), differences, pauseMs), ports))

test('lets its list settle for longer in a large cluster', () => {
  const lone = atRest(400)
  assert.deepEqual(dialledAfter(lone, [7, 8, 9, 10]), [])
  assert.deepEqual(dialledAfter(lone, [11]), [2])
})

test('ignores the digests of a stranger', () =>
  assert.deepEqual(dialledAfter(atRest(), [7, 7, 7], 500, 99), []))

test('waits while many members are suspected', () => {
  const lone = atRest(40)
  for (let row = 10; row < 18; row++) lone.receive(suspect(`${row}`, 1, '1'))
  assert.deepEqual(dialledAfter(lone, [7, 7, 7]), [])
})

test('backs off while TCP is blocked', () =>
  assert.equal(dialledAfter(atRest(), new Array(600).fill(7)).length, 6))

/** The row of the next member that is asked for its digest. */
function nextAsked(lone: LoneGossip): number {
  for (let waitedMs = 0; waitedMs < 1_000; waitedMs += 10) {
    lone.advance(10)
    for (const mail of lone.toDetector.splice(0)) if (mail.type === 'compare-list') return mail.row
  }
  assert.fail('no member was asked')
}

for (const [answer, difference, waitMs, pushPulls] of [
  ['agrees', 0, 5_000, 0],
  ['differs', 7, 0, 1],
  ['is lost', undefined, 500, 1],
] as const)
  test(`starts ${pushPulls} push/pulls after its join if the requested digest ${answer}`, () => {
    const lone = arrived(6)
    lone.gossip.antiEntropy.onJoined()
    const row = nextAsked(lone)
    if (difference !== undefined) compare(lone, row, difference)
    lone.advance(waitMs)
    assert.equal(lone.dialled.length, pushPulls)
  })

test('starts a push/pull for a lasting difference while members keep arriving', () => {
  const lone = atRest(40)
  for (let row = 41; row < 70; row++) {
    lone.receive(alive({ incarnation: 1, name: `${row}`, port: row, stamp: STAMP }))
    compare(lone, 2, 7)
    lone.advance(90)
  }
  assert.equal(lone.stats()['lists.differed'], 1)
})

for (const absenceMs of [5_000, 120_000])
  test(`exchanges state without asking for a digest when failed members return after ${absenceMs} ms`, () => {
    const lone = atRest(30)
    const rows = [2, 3, 4, 5, 6]
    for (const row of rows) lone.receive(dead(`${row}`, 1, '1'))
    lone.advance(absenceMs)
    lone.toDetector.length = 0
    for (const row of rows)
      lone.receive(alive({ incarnation: 2, name: `${row}`, port: row, stamp: { ...STAMP, incarnation: 2 } }))
    lone.answerMemberPings(...rows)
    assert.equal(lone.gossip.context.members.aliveCount, 31)
    lone.dialled.length = 0
    lone.advance(800)
    assert.ok(lone.toDetector.every(({ type }) => type !== 'compare-list'))
    assert.equal(lone.dialled.length, 1)
    assert.ok(rows.includes(lone.dialled[0].port), 'the partner is from the other side')
  })

test('sends its digest again after a period, although a doubted member is suspected again and again', () => {
  const lone = new LoneGossip({ pushPullInterval: 30_000 })
  for (const row of [1, 2, 3])
    lone.receive(alive({ incarnation: 1, name: `${row}`, port: row, stamp: STAMP }))
  lone.gossip.receive({ type: 'resumed', suspendedMs: 60_000 }, lone.now)
  const withheld = Array.from({ length: 40 }, (_, second) => {
    lone.receive(alive({ incarnation: second + 2, name: '2', port: 2, stamp: STAMP }))
    lone.receive(suspect('2', second + 2, '1'))
    lone.advance(1_000)
    return lone.gossip.context.outbox.withholdsDigest
  })
  assert.deepEqual([withheld[25], withheld[35]], [true, false])
})

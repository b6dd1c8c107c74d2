/**
 * Members that join and leave under new names in virtual time. The tables of all actors, the
 * push/pull and the heap must not grow.
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import { MemberView } from '../../../../src/dispatch/member-view.ts'
import { writePushPullHeader } from '../../../../src/wire/messages/claim.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { alive, dead, joinIntent, LoneGossip, leaveIntent } from '../../../support/actors/gossip-alone.ts'
import { SEED, scaled } from '../../../support/scale.ts'
import { utf8 } from '../../../support/text.ts'

const ROUNDS = 10
const CYCLES = ROUNDS * scaled(1_000)
const TIMES = {
  tombstoneTimeout: 20_000,
  reapInterval: 5_000,
  gossipToTheDeadTime: 5_000,
  recentIntentTimeout: 20_000,
  reconnectInterval: 0,
}

setFlagsFromString('--expose-gc')
const gc: () => void = runInNewContext('gc')

/** The length of the push/pull that a peer gets. */
function stateSize(lone: LoneGossip, stream: number): number {
  const header = new Writer()
  writePushPullHeader(header, { join: false, nodes: 0, userStateLength: 0 })
  lone.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.1.1', port: 4000 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes: header.copy() }, lone.now)
  lone.advance(50)
  lone.gossip.receive({ type: 'stream-closed', stream, error: '' }, lone.now)
  const size = (lone.written.get(stream) ?? []).reduce((sum, { length }) => sum + length, 0)
  lone.written.clear()
  return size
}

test(`keeps tables, push/pulls and heap small over ${CYCLES} joins and leaves`, () => {
  const round = CYCLES / ROUNDS
  const lone = new LoneGossip({ ...TIMES, compression: false, pushPullInterval: 0 })
  const detector = new LoneDetector({ coordinates: false }, 'begun', SEED)
  const view = new MemberView(utf8('self'))
  const mirror = new Mirror()
  lone.receive(alive({ incarnation: 1, name: 'resident', address: [127, 0, 0, 99] }))
  const exchange = () => {
    for (const mail of lone.toDetector.splice(0)) if (mail.type === 'peers') detector.mail(mail)
    for (const mail of lone.toDispatch.splice(0)) {
      if (mail.type !== 'events') continue
      view.apply(mail.bytes)
      mirror.apply(mail.bytes, mail.through)
    }
    lone.replies.clear()
  }
  const samples: {
    known: number
    peers: number
    view: number
    mirror: number
    state: number
    heap: number
  }[] = []
  for (let i = 1; i <= CYCLES; i++) {
    const name = `member-${i}`
    lone.receive(alive({ incarnation: 1, name, address: [10, 1, i & 255, 1] }), joinIntent(name, 2 * i))
    lone.receive(leaveIntent(name, 2 * i + 1), dead(name, 1, name))
    lone.advance(10)
    exchange()
    detector.advance(10)
    if (i % round !== 0) continue
    lone.advance(60_000)
    exchange()
    detector.advance(60_000)
    for (const list of [detector.packets, detector.toGossip, detector.dialled, detector.closed])
      list.length = 0
    gc()
    const stats = lone.stats()
    samples.push({
      known: stats.members,
      peers: detector.detector.context.probeList.order.length,
      view: view.size,
      mirror: mirror.members().length,
      state: stateSize(lone, i),
      heap: process.memoryUsage().heapUsed,
    })
    exchange()
  }
  const { heap, ...first } = samples[0]
  assert.deepEqual([first.known, first.peers, first.view, first.mirror], [2, 1, 2, 2])
  for (const { heap: later, ...sample } of samples) {
    // The Lamport times in the state become a few bytes longer as they grow.
    assert.ok(sample.state - first.state <= 32, `${sample.state} bytes of state, ${first.state} at first`)
    assert.deepEqual({ ...sample, state: 0 }, { ...first, state: 0 })
    assert.ok(later - heap < 4 * 1024 * 1024, `${later - heap} bytes more than after the first round`)
  }
  assert.ok(mirror.rows < 10_000, `${mirror.rows} rows in the mirror`)
})

/**
 * Deaths that are declared before a suspicion times out: which signs are enough, and which are not.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CheckResult } from '../../../../src/actors/mail.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { SIGN, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { alive, LoneGossip, leaveIntent, suspect, utf8 } from '../../../helpers/actors/gossip-alone.ts'

const ROW = 1

/** Five members, and `peer` among them. */
function cluster(options: ClusterOptions = {}, others = ['a', 'b', 'c']): LoneGossip {
  const lone = new LoneGossip(options)
  lone.receive(alive({ incarnation: 5, name: 'peer', address: [10, 0, 0, 1] }))
  for (const [i, name] of others.entries())
    lone.receive(alive({ incarnation: 1, name, address: [10, 0, 1, i] }))
  lone.advance(3_000)
  return lone
}

/** The process of `peer` holds a connection to this node. */
function hold(lone: LoneGossip, stream = 1, ip = '10.0.0.1'): void {
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8('peer'), watch: true }
  const ping = writePing({ seqNo: 1, node: utf8('self'), ...source })
  const bytes = writeStream(ping, { compression: false, label: new Uint8Array(0) })
  lone.gossip.receive({ type: 'stream-accepted', stream, ip, port: 40_000 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
}

function end(lone: LoneGossip, stream = 1): void {
  lone.gossip.receive({ type: 'stream-closed', stream, error: '' }, lone.now)
}

/** Answers the checks for so long, each after 200 ms. */
function answerFor(lone: LoneGossip, milliseconds: number, result: CheckResult, isWatched = false): void {
  for (const until = lone.now + milliseconds; lone.now < until; lone.advance(10)) {
    const checks = lone.toDetector.splice(0).filter((mail) => mail.type === 'check' && mail.row === ROW)
    if (checks.length === 0) continue
    lone.advance(200)
    const checked = { type: 'checked', row: ROW, instance: 1, incarnation: 5, result, took: 200 } as const
    lone.gossip.receive({ ...checked, isWatched }, lone.now)
  }
}

function watcherSays(lone: LoneGossip, from: string): void {
  const writer = new Writer()
  const evidence = { sign: SIGN.connection, witness: new Uint8Array(0) }
  writeSuspect(writer, MESSAGE.suspect, { incarnation: 5, name: utf8('peer'), from: utf8(from), evidence })
  lone.receive(writer.copy())
}

const hasFailed = (lone: LoneGossip) => lone.events.includes('failed peer failed')

test('declares a member dead when its connections to two watchers have ended', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  answerFor(lone, 230, 'refused')
  assert.ok(!hasFailed(lone), 'this node alone is not enough')
  watcherSays(lone, 'a')
  assert.ok(hasFailed(lone))
  const id = lone.command({ type: 'history', name: 'peer' })
  assert.match(JSON.stringify(lone.replies.get(id)), /"its connections to self and a ended"/)
})

test('passes such a death on before other news in a cluster that is too large to tell each', () => {
  const firstBytes = (members: number) => {
    const lone = cluster(
      {},
      Array.from({ length: members }, (_, i) => `m${i}`),
    )
    lone.advance(10_000)
    hold(lone)
    end(lone)
    answerFor(lone, 230, 'refused')
    watcherSays(lone, 'm0')
    assert.ok(hasFailed(lone))
    return lone.gossip.context.broadcasts.membership.bytesSentLess(Number.POSITIVE_INFINITY, 'first')
  }
  assert.deepEqual([firstBytes(20) > 0, firstBytes(40) > 0], [false, true])
})

test('forgets the end of a connection when the member answers', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  answerFor(lone, 230, 'alive')
  watcherSays(lone, 'a')
  lone.toDetector.length = 0
  assert.ok(!hasFailed(lone))
})

test('declares no member dead early whose process still holds its connection here', () => {
  const lone = cluster()
  hold(lone)
  watcherSays(lone, 'a')
  watcherSays(lone, 'b')
  answerFor(lone, 3_500, 'refused')
  assert.ok(!hasFailed(lone))
})

test('does not take a member that leaves for a failed one', () => {
  const lone = cluster()
  hold(lone)
  lone.receive(leaveIntent('peer', 50))
  lone.toDetector.length = 0
  end(lone)
  watcherSays(lone, 'a')
  answerFor(lone, 3_500, 'refused')
  assert.ok(!hasFailed(lone))
})

test('waits two seconds if only one watcher is left', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 1_800, 'refused')
  assert.ok(!hasFailed(lone))
  answerFor(lone, 500, 'refused')
  assert.ok(hasFailed(lone))
})

test('gives a member that nobody watches three seconds to be back', () => {
  const lone = cluster()
  lone.advance(15_000)
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 2_800, 'refused')
  assert.ok(!hasFailed(lone))
  answerFor(lone, 500, 'refused')
  assert.ok(hasFailed(lone))
  const id = lone.command({ type: 'history', name: 'peer' })
  assert.match(JSON.stringify(lone.replies.get(id)), /"refused, seen by self and a"/)
})

test('leaves a new member to its suspicion, since it may not have connected yet', () => {
  const lone = cluster()
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 3_500, 'refused')
  assert.ok(!hasFailed(lone))
})

/** Three other members refuse connections, and then answer again. */
function manyFail(lone: LoneGossip): void {
  const checked = { type: 'checked', instance: 1, incarnation: 1, took: 200, isWatched: true } as const
  for (const result of ['refused', 'alive'] as const)
    for (const row of [2, 3, 4]) lone.gossip.receive({ ...checked, row, result }, lone.now)
}

test('gives a member that has lost its watchers two seconds when many fail, and an agent three', () => {
  for (const [isWatched, patience] of [
    [true, 2_000],
    [false, 3_000],
  ] as const) {
    const lone = cluster()
    manyFail(lone)
    lone.receive(suspect('peer', 5, 'a'))
    answerFor(lone, patience - 200, 'refused', isWatched)
    assert.ok(!hasFailed(lone))
    answerFor(lone, 500, 'refused', isWatched)
    assert.ok(hasFailed(lone))
  }
})

test('gives a member that fails alone three seconds, since others may hold its connections', () => {
  const lone = cluster()
  lone.advance(15_000)
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 2_800, 'refused', true)
  assert.ok(!hasFailed(lone))
})

test('lets it go if it is back after two', () => {
  const lone = cluster()
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 2_300, 'refused')
  answerFor(lone, 700, 'alive')
  assert.ok(!hasFailed(lone))
})

test('needs no second witness in a cluster of two, but four failed checks', () => {
  const lone = cluster({}, [])
  hold(lone)
  end(lone)
  answerFor(lone, 600, 'refused')
  assert.ok(!hasFailed(lone))
  answerFor(lone, 200, 'refused')
  assert.ok(hasFailed(lone))
})

test('waits for a restart as long as the option restartGrace says', () => {
  const lone = cluster({ restartGrace: 3_000 })
  hold(lone)
  end(lone)
  watcherSays(lone, 'a')
  answerFor(lone, 2_700, 'refused')
  assert.ok(!hasFailed(lone))
  answerFor(lone, 700, 'refused')
  assert.ok(hasFailed(lone))
})

test('leaves all members to their suspicions with a long restartGrace', () => {
  const lone = cluster({ restartGrace: 3_600_000 })
  hold(lone)
  end(lone)
  lone.advance(15_000)
  answerFor(lone, 10_000, 'refused')
  assert.equal(lone.stats()['folkmoot.suspicions'] ?? lone.stats().suspicions, 0)
})

test('accuses nobody while no member answers', () => {
  const lone = cluster()
  lone.toDetector.length = 0
  const checked = { type: 'checked', instance: 1, incarnation: 5, result: 'silent', took: 2_000 } as const
  for (const row of [1, 2, 3]) lone.gossip.receive({ ...checked, row, isWatched: false }, lone.now)
  lone.advance(300)
  assert.equal(lone.stats()['folkmoot.suspicions'] ?? lone.stats().suspicions, 0)
})

test('declares no member dead early whose name another process has too', () => {
  const lone = cluster()
  hold(lone)
  lone.receive(alive({ incarnation: 5, name: 'peer', address: [10, 0, 0, 99] }))
  lone.answerPings(7946)
  end(lone)
  watcherSays(lone, 'a')
  answerFor(lone, 3_500, 'refused')
  assert.ok(!hasFailed(lone))
})

test('ignores the end of a connection from another address', () => {
  const lone = cluster()
  hold(lone, 1, '10.0.0.99')
  end(lone)
  answerFor(lone, 230, 'refused')
  watcherSays(lone, 'a')
  assert.ok(!hasFailed(lone))
})

test('drops the evidence when the member refutes', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  lone.receive(alive({ incarnation: 6, name: 'peer', address: [10, 0, 0, 1] }))
  const checked = { type: 'checked', row: ROW, instance: 1, incarnation: 6, took: 200 } as const
  lone.gossip.receive({ ...checked, result: 'silent', isWatched: true }, lone.now)
  assert.equal(lone.stats().suspicions, 0)
})

test('requires a refusal if only one watcher is left', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 2_500, 'silent')
  assert.ok(!hasFailed(lone))
})

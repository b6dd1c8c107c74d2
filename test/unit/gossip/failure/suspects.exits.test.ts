/**
 * Deaths that are declared before a suspicion times out: which evidence is enough.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLOSE_REASON } from '../../../../src/gossip/streams/watched-streams.ts'
import { NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import type { CheckResult } from '../../../../src/mail/mail.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { EVIDENCE, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { alive, dead, hex, LoneGossip, leaveIntent, suspect } from '../../../support/actors/gossip-alone.ts'
import { watchedBy } from '../../../support/actors/watched-by.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const ROW = 1

/** Five members, and `peer` among them. */
function cluster(options: ClusterOptions = {}, others = ['a', 'b', 'c']): LoneGossip {
  const lone = new LoneGossip(options)
  lone.receive(alive({ incarnation: 5, name: 'peer', address: [10, 0, 0, 1] }))
  for (const [i, name] of others.entries())
    lone.receive(alive({ incarnation: 1, name, address: [10, 0, 1, i] }))
  lone.advance(3_000)
  lone.toDetector.length = 0
  return lone
}

/** The process of `peer` holds a connection to this node. */
function hold(lone: LoneGossip, stream = 1, ip = '10.0.0.1', name = 'peer'): void {
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8(name), watch: true }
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
    const checked = {
      type: 'checked',
      requestedAt: lone.now,
      row: ROW,
      instance: 1,
      incarnation: 5,
      result,
      took: 200,
    } as const
    lone.gossip.receive({ ...checked, isWatched }, lone.now)
  }
}

function watcherSuspicion(from: string, name = 'peer', incarnation = 5): Uint8Array {
  const writer = new Writer()
  const evidence = { kind: EVIDENCE.connection, witness: new Uint8Array(0) }
  writeSuspect(writer, MESSAGE.suspect, { incarnation, name: utf8(name), from: utf8(from), evidence })
  return writer.copy()
}

function earlyDeath(from: string, witness: string): Uint8Array {
  const writer = new Writer()
  const evidence = { kind: EVIDENCE.connection, witness: utf8(witness) }
  writeSuspect(writer, MESSAGE.dead, { incarnation: 5, name: utf8('peer'), from: utf8(from), evidence })
  return writer.copy()
}

function watcherSays(lone: LoneGossip, from: string): void {
  lone.receive(watcherSuspicion(from))
}

/** The rows of the checks that were requested since the last call. */
function checkedRows(lone: LoneGossip): number[] {
  return lone.toDetector.splice(0).flatMap((mail) => (mail.type === 'check' ? [mail.row] : []))
}

/** The detector reports a result for each of these rows. */
function report(lone: LoneGossip, result: CheckResult, rows: number[], fields = {}): void {
  const { members } = lone.gossip.context
  for (const row of rows) {
    const current = { row, instance: members.instance.get(row), incarnation: members.incarnation.get(row) }
    const checked = { type: 'checked', requestedAt: lone.now, result, took: 200, isWatched: true } as const
    lone.gossip.receive({ ...checked, ...current, ...fields }, lone.now)
  }
}

/** These rows refuse a check every 500 ms, for so long. */
function refuseFor(lone: LoneGossip, milliseconds: number, rows: number[]): void {
  for (let passed = 0; passed < milliseconds; passed += 500) {
    lone.advance(500)
    report(lone, 'refused', rows)
  }
}

/** A cluster of `peer` and `count` further members, and the row and name of one that this node does not watch. */
function largeCluster(count = 20): { lone: LoneGossip; row: number; name: string } {
  const lone = cluster({}, [])
  const entry = (i: number) => alive({ incarnation: 1, name: `m${i}`, address: [10, 1, i >> 8, i & 255] })
  lone.receive(...Array.from({ length: count }, (_, i) => entry(i)))
  lone.advance(2_000)
  checkedRows(lone)
  const { members, self } = lone.gossip.context
  const watched = watchedBy(members, self.row)
  let row = 2
  while (watched.includes(row)) row += 1
  return { lone, row, name: `m${row - 2}` }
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

test('sends such a death directly to all members of a small cluster', () => {
  const lone = cluster({ extraGossipRounds: 200 }, ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'])
  lone.advance(10_000)
  hold(lone)
  end(lone)
  answerFor(lone, 230, 'refused')
  watcherSays(lone, 'a')
  lone.advance(10)
  const told = lone.sentTo(7946).filter((packet) => packet.includes(hex(earlyDeath('self', 'a'))))
  assert.equal(told.length, 8)
})

test('passes such a death on before other broadcasts if the cluster is too large for a fan-out', () => {
  const isFirst = (members: number) => {
    const { lone } = largeCluster(members)
    lone.advance(10_000)
    lone.receive(earlyDeath('m0', 'm1'))
    return lone.gossip.context.broadcasts.membership.bytesSentLess(Number.POSITIVE_INFINITY, 'first') > 0
  }
  assert.deepEqual([isFirst(20), isFirst(40)], [false, true])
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

test('keeps pinging a member that has only refused, but not one whose connection has closed', () => {
  function isPingedAfterFailure(hasConnection: boolean): boolean {
    const lone = cluster()
    lone.advance(15_000)
    if (hasConnection) {
      hold(lone)
      end(lone)
    }
    lone.receive(suspect('peer', 5, 'a'))
    answerFor(lone, 3_300, 'refused')
    assert.ok(hasFailed(lone))
    lone.advance(2_000)
    return lone.toDetector.some(
      (mail) => mail.type === 'ping-members' && mail.targets.some(({ row }) => row === ROW),
    )
  }
  assert.deepEqual([isPingedAfterFailure(false), isPingedAfterFailure(true)], [true, false])
})

test('leaves a new member to its suspicion, since it may not have connected yet', () => {
  const lone = cluster()
  lone.receive(suspect('peer', 5, 'a'))
  answerFor(lone, 3_500, 'refused')
  assert.ok(!hasFailed(lone))
})

/** Three other members refuse connections, and then answer again. */
function manyFail(lone: LoneGossip): void {
  const checked = {
    type: 'checked',
    requestedAt: lone.now,
    instance: 1,
    incarnation: 1,
    took: 200,
    isWatched: true,
  } as const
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

test('waits restartGrace for a restart', () => {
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
  const checked = {
    type: 'checked',
    requestedAt: lone.now,
    instance: 1,
    incarnation: 5,
    result: 'silent',
    took: 2_000,
  } as const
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
  const checked = {
    type: 'checked',
    requestedAt: lone.now,
    row: ROW,
    instance: 1,
    incarnation: 6,
    took: 200,
  } as const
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

const suspicions = (lone: LoneGossip) => lone.stats().suspicions
const probe = (lone: LoneGossip, name = 'peer') => lone.command({ type: 'probe', name })

test('checks nobody if the connection that ends is not that of an active peer', () => {
  const lone = cluster()
  lone.receive(dead('a', 1, 'a'), leaveIntent('peer', 50))
  checkedRows(lone)
  const holders = { stranger: '10.0.0.1', self: '127.0.0.1', a: '10.0.1.0', peer: '10.0.0.1' }
  for (const [name, ip] of Object.entries(holders)) {
    hold(lone, 1, ip, name)
    end(lone)
    assert.deepEqual(checkedRows(lone), [], name)
  }
})

test('gives a member five seconds for a restart that it has announced', () => {
  const lone = cluster()
  hold(lone)
  lone.gossip.receive({ type: 'stream-data', stream: 1, bytes: Uint8Array.of(1) }, lone.now)
  watcherSays(lone, 'a')
  refuseFor(lone, 4_500, [ROW])
  assert.ok(!hasFailed(lone))
  refuseFor(lone, 1_000, [ROW])
  assert.ok(hasFailed(lone))
})

test('does not count its own suspicion as that of a second watcher', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  report(lone, 'refused', [ROW])
  watcherSays(lone, 'self')
  assert.ok(!hasFailed(lone))
})

test('does not check a dead member because of a late suspicion or result', () => {
  const lone = cluster()
  lone.receive(dead('peer', 5, 'peer'))
  checkedRows(lone)
  watcherSays(lone, 'a')
  report(lone, 'refused', [ROW])
  report(lone, 'refused', [2])
  assert.deepEqual(checkedRows(lone), [], 'nor does it count toward a mass failure')
})

test('checks a suspect once, and only if it watches it or a watcher has lost its connection', () => {
  const { lone, row, name } = largeCluster()
  lone.receive(suspect(name, 1, 'peer'))
  assert.ok(!checkedRows(lone).includes(row))
  lone.receive(watcherSuspicion('peer', name, 1))
  assert.deepEqual(checkedRows(lone), [row])
  lone.receive(watcherSuspicion('m19', name, 1))
  assert.deepEqual(checkedRows(lone), [])
})

test('counts a witness against a member that has chosen this node as a spare watcher', () => {
  const { lone, row, name } = largeCluster()
  hold(lone, 1, `10.1.0.${row - 2}`, name)
  end(lone)
  lone.receive(suspect(name, 1, 'peer'))
  refuseFor(lone, 2_500, [row])
  assert.ok(lone.events.includes(`failed ${name} failed`))
})

test('does not check a suspect whose connection is open', () => {
  const lone = cluster()
  hold(lone)
  watcherSays(lone, 'a')
  assert.deepEqual(checkedRows(lone), [])
})

test('waits for a failed check of its own, however many watchers agree', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  watcherSays(lone, 'a')
  watcherSays(lone, 'b')
  assert.ok(!hasFailed(lone))
  report(lone, 'silent', [ROW])
  assert.ok(hasFailed(lone))
})

test('ignores a result about an earlier member in the same row, or an earlier incarnation', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  report(lone, 'refused', [ROW], { instance: 0 })
  watcherSays(lone, 'a')
  assert.ok(!hasFailed(lone))

  const refuted = cluster({}, [])
  hold(refuted)
  end(refuted)
  report(refuted, 'refused', [ROW], { incarnation: 4, took: 1_000 })
  assert.ok(!hasFailed(refuted))
})

test('leaves a member that is only silent to the regular probes', () => {
  const lone = cluster()
  report(lone, 'alive', [2])
  report(lone, 'silent', [ROW])
  lone.advance(1_000)
  assert.deepEqual([checkedRows(lone), suspicions(lone)], [[], 0])
})

test('notifies the other watchers directly that its connection has ended', () => {
  const lone = cluster()
  hold(lone)
  end(lone)
  report(lone, 'refused', [ROW])
  const told = lone.sentTo(7946).filter((message) => message === hex(watcherSuspicion('self')))
  assert.equal(told.length, 3)
})

test('checks a refusing member every 500 ms until it is dead', () => {
  const lone = cluster()
  report(lone, 'refused', [ROW], { took: 4_000 })
  lone.advance(499)
  assert.deepEqual(checkedRows(lone), [])
  lone.advance(1)
  assert.deepEqual(checkedRows(lone), [ROW])
  report(lone, 'refused', [ROW])
  lone.receive(dead('peer', 5, 'peer'))
  checkedRows(lone)
  lone.advance(1_000)
  assert.ok(!checkedRows(lone).includes(ROW))
})

test('times a check to end when the member has refused for two seconds', () => {
  const lone = cluster()
  refuseFor(lone, 2_000, [ROW])
  checkedRows(lone)
  lone.advance(120)
  assert.deepEqual(checkedRows(lone), [ROW])
})

test('pauses between checks, except during the first 750 ms in a cluster of two', () => {
  const pauses = (others: string[], took: number) => {
    const lone = cluster({}, others)
    report(lone, 'refused', [ROW], { took })
    lone.advance(1)
    return checkedRows(lone).length === 0
  }
  assert.deepEqual([pauses([], 200), pauses([], 800), pauses(['a'], 200)], [false, true, true])
})

test('keeps no evidence against a new member that gets the row of an old one', () => {
  const replaced = () => {
    const lone = cluster()
    hold(lone)
    end(lone)
    lone.receive(dead('peer', 5, 'peer'))
    const { members } = lone.gossip.context
    members.setState(ROW, NODE_STATE.forgotten, lone.now)
    members.remove(ROW)
    lone.receive(alive({ incarnation: 5, name: 'new', address: [10, 0, 0, 1] }))
    assert.ok(members.hasName(ROW, utf8('new'), 0, 3))
    return lone
  }
  const [silent, idle] = [replaced(), replaced()]
  report(silent, 'silent', [ROW])
  assert.equal(suspicions(silent), 0)
  idle.advance(3_000)
  checkedRows(idle)
  idle.advance(8_000)
  assert.deepEqual(checkedRows(idle), [])
})

test('checks a member that it begins to watch, but not again each time that the ring changes', () => {
  const { lone } = largeCluster()
  const { members, self } = lone.gossip.context
  const [watched] = watchedBy(members, self.row)
  const name = textOf(members.name(watched))
  const others = (incarnation: number) => {
    lone.receive(suspect(name, incarnation, 'm19'))
    lone.advance(100)
    const address = [...members.address(watched)]
    lone.receive(alive({ incarnation: incarnation + 1, name, address }))
    lone.advance(1_100)
    return checkedRows(lone).filter((row) => row !== watched).length
  }
  assert.deepEqual([others(10), others(11)], [1, 0])
})

test('neither checks nor declares a member while this node must look dead', () => {
  const lone = cluster()
  hold(lone)
  lone.gossip.context.self.isMuted = true
  end(lone)
  assert.deepEqual(checkedRows(lone), [])
  report(lone, 'refused', [ROW])
  watcherSays(lone, 'a')
  assert.ok(!hasFailed(lone))
})

test('checks healthy members too if probe() gets no answer, and then suspects the member', () => {
  const lone = cluster()
  hold(lone)
  hold(lone, 2, '10.0.1.0', 'a')
  lone.receive(suspect('a', 1, 'b'))
  lone.advance(100)
  checkedRows(lone)
  probe(lone)
  lone.advance(99)
  lone.gossip.wake(lone.now)
  assert.deepEqual(checkedRows(lone), [ROW])
  lone.advance(1)
  assert.deepEqual(checkedRows(lone).sort(), [3, 4])
  report(lone, 'alive', [3])
  lone.advance(2_500)
  report(lone, 'silent', [ROW])
  assert.equal(lone.gossip.context.members.state[ROW], NODE_STATE.suspect)
})

test('counts a member as healthy again once it has answered', () => {
  const lone = cluster()
  probe(lone, 'a')
  report(lone, 'alive', [2])
  probe(lone)
  checkedRows(lone)
  lone.advance(100)
  assert.deepEqual(checkedRows(lone).sort(), [2, 3, 4])
})

test('checks no other member if probe() gets its answer', () => {
  const lone = cluster()
  probe(lone)
  report(lone, 'alive', [ROW])
  lone.advance(1_000)
  assert.deepEqual(checkedRows(lone), [ROW])
})

test('lets probe() wait for a verdict only if the member is a suspect whose port refuses', () => {
  const waits = (result: CheckResult, options: ClusterOptions = {}) => {
    const lone = cluster(options)
    hold(lone)
    end(lone)
    const id = probe(lone)
    report(lone, result, [ROW])
    lone.advance(3_400)
    const isWaiting = !lone.replies.has(id)
    lone.advance(100)
    assert.ok(lone.replies.has(id))
    return isWaiting
  }
  assert.deepEqual(
    [waits('refused'), waits('silent'), waits('refused', { restartGrace: 9_000 })],
    [true, false, false],
  )
})

test('decides alone if it has lost a connection, holds none, and all other members refuse', () => {
  const decides = (rows: number[], prepare: (lone: LoneGossip) => void) => {
    const lone = cluster({ suspicionMult: 100 }, ['a', 'b', 'c', 'gone'])
    lone.receive(dead('gone', 1, 'gone'))
    prepare(lone)
    refuseFor(lone, 4_000, rows)
    return hasFailed(lone)
  }
  const disconnect = (lone: LoneGossip) => {
    hold(lone)
    end(lone)
  }
  const holdAnother = (lone: LoneGossip) => {
    disconnect(lone)
    hold(lone, 2, '10.0.1.0', 'a')
  }
  const all = [1, 2, 3, 4]
  assert.ok(decides(all, disconnect))
  assert.ok(!decides([1, 2, 3], disconnect), 'one member does not refuse')
  assert.ok(!decides(all, holdAnother), 'one member holds its connection')
  assert.ok(!decides(all, () => undefined), 'no connection has ended')
})

test('spreads a verdict without a witness only as a suspicion', () => {
  const lone = cluster({}, ['a'])
  hold(lone)
  end(lone)
  refuseFor(lone, 2_000, [ROW])
  assert.ok(!hasFailed(lone))
  lone.toDetector.length = 0
  refuseFor(lone, 500, [ROW])
  assert.ok(hasFailed(lone))
  lone.advance(1_000)
  // The member itself is told that it is dead, by a plain message.
  assert.ok(!lone.hasGossiped(earlyDeath('self', '')))
  assert.ok(lone.hasGossiped(suspect('peer', 5, 'self')))
})

test('does not count members that are still being checked toward a mass failure', () => {
  const lone = cluster()
  for (const name of ['a', 'b']) probe(lone, name)
  lone.receive(suspect('peer', 5, 'a'))
  refuseFor(lone, 3_500, [ROW])
  assert.ok(!hasFailed(lone))
})

/** A check that began at an earlier incarnation fails. Returns the checks that follow at once. */
function failOldCheck(lone: LoneGossip): number {
  lone.toDetector.length = 0
  const failed = {
    row: ROW,
    instance: 1,
    incarnation: 5,
    result: 'refused',
    took: 200,
    isWatched: true,
  } as const
  lone.gossip.receive({ type: 'checked', requestedAt: lone.now, ...failed }, lone.now)
  return lone.toDetector.filter((mail) => mail.type === 'check' && mail.row === ROW).length
}

test('repeats a check that a predecessor has failed only if its successor is in doubt', () => {
  const lone = cluster()
  lone.receive(dead('peer', 5, 'peer'), alive({ incarnation: 6, name: 'peer', address: [10, 0, 0, 1] }))
  assert.equal(failOldCheck(lone), 0)
  hold(lone)
  end(lone)
  assert.equal(failOldCheck(lone), 1)
})

test('counts a failed check from before a refutation of the same process', () => {
  const lone = cluster()
  lone.confirmsDeaths = false
  lone.receive(alive({ incarnation: 6, name: 'peer', address: [10, 0, 0, 1] }), dead('peer', 6, 'a'))
  assert.notEqual(lone.gossip.context.members.state[ROW], NODE_STATE.dead)
  failOldCheck(lone)
  assert.equal(lone.gossip.context.members.state[ROW], NODE_STATE.dead)
})

test('checks again if an ack is from before the connection closed', () => {
  const lone = cluster()
  const requestedAt = lone.now
  hold(lone)
  lone.advance(1)
  end(lone)
  checkedRows(lone)
  report(lone, 'alive', [ROW], { requestedAt })
  assert.deepEqual(checkedRows(lone), [ROW])
  report(lone, 'refused', [ROW])
  watcherSays(lone, 'a')
  assert.ok(hasFailed(lone))
})

test('takes an exit for likely after a closed connection, and for others while evidence is recent', () => {
  const likely = (lone: LoneGossip) =>
    lone.toDetector.splice(0).flatMap((mail) => (mail.type === 'check' ? [mail.isExitLikely] : []))
  const lone = cluster()
  lone.command({ type: 'probe', name: 'a' })
  assert.deepEqual(likely(lone), [false])
  hold(lone)
  likely(lone)
  end(lone)
  lone.command({ type: 'probe', name: 'b' })
  assert.deepEqual(likely(lone), [true, true])
})

test('counts a refusal of a check that began before the connection closed', () => {
  const lone = cluster()
  const requestedAt = lone.now
  hold(lone)
  lone.advance(1)
  end(lone)
  report(lone, 'refused', [ROW], { requestedAt })
  watcherSays(lone, 'a')
  assert.ok(hasFailed(lone))
})

for (const [form, options] of [
  ['plain', {}],
  ['encrypted', { encryptionKeys: [Buffer.alloc(32, 1).toString('base64')] }],
] as const)
  for (const [arrival, trailing, checks] of [
    ['alone', [], [ROW]],
    ['together with its release', [CLOSE_REASON.released], []],
  ] as const)
    test(`requests ${checks.length} checks at the close of a connection whose ${form} ping arrived ${arrival}`, () => {
      const lone = cluster(options)
      const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8('peer'), watch: true }
      const ping = writePing({ seqNo: 1, node: utf8('self'), ...source })
      const bytes = Uint8Array.of(...writeStream(ping, lone.gossip.context.framing, 'opener'), ...trailing)
      lone.gossip.receive({ type: 'stream-accepted', stream: 1, ip: '10.0.0.1', port: 40_000 }, lone.now)
      lone.gossip.receive({ type: 'stream-data', stream: 1, bytes }, lone.now)
      checkedRows(lone)
      end(lone)
      assert.deepEqual(checkedRows(lone), checks)
    })

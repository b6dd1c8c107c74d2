/** Who watches whom, and the connections that members hold to this one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GossipEnvironment } from '../../../../src/gossip/environment.ts'
import { followers } from '../../../../src/gossip/failure/watch-ring.ts'
import { Watchers } from '../../../../src/gossip/failure/watchers.ts'
import { WatchedStreams } from '../../../../src/gossip/streams/watched-streams.ts'
import { MemberTable } from '../../../../src/gossip/table/member-table.ts'
import { isActive, NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { decodeStream } from '../../../../src/wire/trees/decode.ts'
import {
  alive,
  dead,
  LoneGossip,
  OLD_VERSIONS,
  suspect,
  VERSIONS,
} from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

/** A table of members named by their numbers, each at the address that `hostOf` gives. */
function tableOf(count: number, hostOf: (i: number) => number = (i) => i): MemberTable {
  const members = new MemberTable(new SeededRandom(count))
  for (let i = 0; i < count; i++) {
    const name = utf8(`web-${i}`)
    const host = hostOf(i)
    const row = members.add(name, 0, name.length, Uint8Array.of(10, 0, host >> 8, host & 255))
    members.setState(row, NODE_STATE.alive, 0)
  }
  return members
}

test('gives each member about as many to watch', () => {
  const members = tableOf(500)
  const watched = new Array<number>(500).fill(0)
  for (let row = 0; row < 500; row++)
    for (const follower of followers(members, row, 3, isActive)) watched[follower] += 1
  assert.deepEqual([Math.min(...watched), Math.max(...watched)], [3, 3])
})

test('chooses members on other hosts first', () => {
  const members = tableOf(24, (i) => Math.floor(i / 8))
  for (let row = 0; row < 24; row++) {
    const rows = followers(members, row, 24, isActive)
    assert.equal(rows.length, 23)
    assert.ok(rows.slice(0, 16).every((other) => other >> 3 !== row >> 3))
    assert.ok(rows.slice(16).every((other) => other >> 3 === row >> 3))
  }
})

test('closes the ring behind a dead member', () => {
  const members = tableOf(20)
  const before = followers(members, 4, 4, isActive)
  members.setState(before[1], NODE_STATE.dead, 0)
  assert.deepEqual(followers(members, 4, 3, isActive), [before[0], before[2], before[3]])
})

/** A member asks this node over TCP to be watched. */
function askToBeWatched(lone: LoneGossip, stream: number, name: string, ip: string): void {
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8(name), watch: true }
  const bytes = writeStream(writePing({ seqNo: 1, node: utf8('self'), ...source }), {
    compression: false,
    label: new Uint8Array(0),
  })
  lone.gossip.receive({ type: 'stream-accepted', stream, ip, port: 40_000 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
}

test('answers a member that wants to be watched, and keeps one stream of it open', () => {
  const lone = new LoneGossip()
  askToBeWatched(lone, 1, 'peer', '10.0.0.1')
  lone.advance(3_600_000)
  assert.equal(lone.written.get(1)?.length, 1)
  assert.deepEqual(lone.closedStreams, [])
  askToBeWatched(lone, 2, 'peer', '10.0.0.1')
  assert.deepEqual(lone.closedStreams, [1], 'a new process of the member replaces the old one')
  askToBeWatched(lone, 3, 'peer', '10.0.0.2')
  assert.deepEqual(lone.closedStreams, [1], 'another host cannot speak in its name')
  assert.equal(lone.stats()['folkmoot.watched'] ?? lone.stats().watched, 2)
  lone.gossip.receive({ type: 'stream-closed', stream: 2, error: '' }, lone.now)
  assert.deepEqual(lone.closedStreams, [1, 2])
})

test('does not treat a closed stream as a process exit if the member has announced the close', () => {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 1, name: 'peer', address: [10, 0, 0, 1] }))
  lone.advance(3_000)
  const checks = () => lone.toDetector.splice(0).filter(({ type }) => type === 'check').length
  checks()
  askToBeWatched(lone, 1, 'peer', '10.0.0.1')
  lone.gossip.receive({ type: 'stream-data', stream: 1, bytes: new Uint8Array(1) }, lone.now)
  assert.deepEqual(lone.closedStreams, [1])
  assert.equal(checks(), 0)
  askToBeWatched(lone, 2, 'peer', '10.0.0.1')
  lone.gossip.receive({ type: 'stream-closed', stream: 2, error: '' }, lone.now)
  assert.equal(checks(), 1)
})

test('encrypts the ping that opens a watch connection with the new primary key', () => {
  const [oldKey, newKey] = [1, 2].map((byte) => new Uint8Array(16).fill(byte))
  const lone = new LoneGossip({ encryptionKeys: [oldKey] })
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.advance(1_000)
  lone.gossip.receive({ type: 'keyring', version: 1, keys: [newKey, oldKey] }, lone.now)
  lone.advance(1_000)
  const [{ opener }] = lone.watcherLists.at(-1) ?? []
  const stream = decodeStream(opener, { keys: [newKey] })
  assert.ok(stream.type === 'encrypt', 'the new key opens it')
  assert.ok(stream.inner.type === 'compress', stream.inner.type)
  assert.equal(stream.inner.inner.type === 'message' && stream.inner.inner.name, 'ping')
})

test('keeps these streams in a storm of joins', () => {
  const lone = new LoneGossip()
  askToBeWatched(lone, 1, 'peer', '10.0.0.1')
  for (let stream = 2; stream < 700; stream++)
    lone.gossip.receive({ type: 'stream-accepted', stream, ip: '10.0.0.1', port: 40_000 }, lone.now)
  assert.ok(lone.closedStreams.length > 500)
  assert.ok(!lone.closedStreams.includes(1))
})

test('warns once if a live member connects only from an address that it does not advertise', () => {
  const lone = new LoneGossip({ suspicionMult: 100 })
  const warnings = () => {
    lone.advance(10_000)
    return lone.logged.filter((line) => line.includes('rewrite source addresses'))
  }
  lone.receive(alive({ incarnation: 1, name: 'peer', address: [10, 0, 0, 1] }))
  askToBeWatched(lone, 1, 'peer', '10.0.0.1')
  askToBeWatched(lone, 2, 'peer', '10.0.0.99')
  askToBeWatched(lone, 3, 'stranger', '10.0.0.98')
  lone.receive(alive({ incarnation: 1, name: 'gone' }), dead('gone', 1, 'gone'))
  askToBeWatched(lone, 4, 'gone', '10.0.0.97')
  assert.deepEqual(warnings(), [])
  lone.gossip.receive({ type: 'stream-closed', stream: 1, error: '' }, lone.now)
  assert.match(warnings()[0], /^peer advertises 10\.0\.0\.1 but connects from 10\.0\.0\.99/)
  lone.advance(120_000)
  assert.equal(warnings().length, 1)
})

test('names the remedy if a member connects in the other IP family', () => {
  const lone = new LoneGossip({ suspicionMult: 100 })
  lone.receive(alive({ incarnation: 1, name: 'peer', address: [10, 0, 0, 1] }))
  askToBeWatched(lone, 1, 'peer', 'fd00::1')
  lone.advance(20_000)
  assert.match(lone.logged.join(), /connects from fd00::1.* one IP family/)
})

/** The choice of watchers by itself, on the member table of a node with the peers `a` and `b`. */
function choosing() {
  const lone = new LoneGossip({ suspicionMult: 100 })
  lone.receive(alive({ incarnation: 1, name: 'a' }), alive({ incarnation: 1, name: 'b' }))
  const { context } = lone.gossip
  /** The lists that the main thread has received, and the rows of new wards. */
  const lists: string[] = []
  const newWards: number[] = []
  const environment: Pick<GossipEnvironment, 'watchers'> = {
    watchers: (_, wanted) =>
      lists.push(
        wanted
          .map(({ name }) => name)
          .sort()
          .join(),
      ),
  }
  const streams = new WatchedStreams()
  const watchers = new Watchers(context, environment, streams, (row) => newWards.push(row))
  /** Ends a turn, and wakes the part after so many milliseconds. */
  const after = (milliseconds: number) => {
    watchers.update()
    context.clock.now += milliseconds
    lone.now = context.clock.now
    watchers.wake()
    return lists.splice(0)
  }
  return { lone, self: context.self, watchers, streams, newWards, after }
}

test('chooses its first watchers at once and others a second after a change, and reports only a new list', () => {
  const { lone, watchers, after } = choosing()
  assert.deepEqual(after(0), ['a,b'])
  watchers.update()
  assert.equal(watchers.wakeAt, Number.POSITIVE_INFINITY)
  lone.receive(suspect('a', 1, 'b'))
  assert.deepEqual(after(1_000), [])
  lone.receive(dead('a', 1, 'a'))
  assert.deepEqual([after(999), after(1)], [[], ['b']])
  watchers.onKeysChanged()
  assert.deepEqual(after(1_000), ['b'])
})

test('reports a member that has connected as soon as it is listed as alive', () => {
  const { lone, watchers, streams, newWards } = choosing()
  for (const [stream, name] of ['self', 'late'].entries()) streams.add(stream, name, '127.0.0.1')
  watchers.update()
  assert.deepEqual(newWards, [])
  lone.receive(alive({ incarnation: 1, name: 'late', port: 9_000 }))
  watchers.update()
  watchers.update()
  assert.deepEqual(newWards, [3])
})

test('reports each ward once, and forgets one that is gone', () => {
  const { lone, watchers, newWards, after } = choosing()
  after(1_000)
  lone.receive(dead('a', 1, 'a'))
  after(1_000)
  assert.deepEqual([newWards.sort(), [...watchers.watched.keys()]], [[1, 2], [2]])
})

test('releases its watchers immediately, and once, when this member leaves', () => {
  const { lone, self, watchers, after } = choosing()
  after(1_000)
  self.phase = 'leaving'
  assert.deepEqual(after(0), [''])
  watchers.update()
  assert.equal(watchers.wakeAt, Number.POSITIVE_INFINITY)
  lone.receive(dead('a', 1, 'a'))
  assert.deepEqual(after(1_000), [])
})

test('chooses no watchers before this member has started', () => {
  const { self, after } = choosing()
  self.row = -1
  assert.deepEqual(after(1_000), [])
})

test('checks a newly watched member of a large cluster only if it is a Serf agent, or if there are suspects', () => {
  function checksAmong(members: number, versions: Uint8Array, hasSuspect = false): number {
    const lone = new LoneGossip()
    for (let i = 1; i < members; i++)
      lone.receive(alive({ incarnation: 1, name: `m${i}`, port: 8_000 + i, versions }))
    // The first member is watched at once, while the cluster is still small.
    lone.toDetector.length = 0
    if (hasSuspect) lone.receive(suspect('m1', 1, 'm2'))
    lone.advance(1_100)
    return lone.toDetector.filter(({ type }) => type === 'check').length
  }
  assert.ok(checksAmong(33, VERSIONS) >= 3)
  assert.equal(checksAmong(34, VERSIONS), 0)
  assert.ok(checksAmong(34, OLD_VERSIONS) >= 3)
  assert.ok(checksAmong(34, VERSIONS, true) >= 3)
})

/**
 * Clusters whose state is longer than peers accept: it is exchanged in parts until every
 * member is known.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SeededRandom } from '../../../../src/util/random.ts'
import { StreamReader, type StreamStep } from '../../../../src/wire/framing/stream-reader.ts'
import { STATE } from '../../../../src/wire/message-types.ts'
import {
  Claim,
  readPushPullNode,
  writePushPullHeader,
  writePushPullNode,
} from '../../../../src/wire/messages/claim.ts'
import { Reader } from '../../../../src/wire/msgpack/reader.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { alive, dead, LoneGossip, VERSIONS } from '../../../support/actors/gossip-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const META = 505

/** A peer's state of members with tags that do not compress. */
function state(from: number, to: number, random: SeededRandom): Uint8Array {
  const writer = new Writer()
  writePushPullHeader(writer, { join: false, nodes: to - from, userStateLength: 0 })
  for (let i = from; i < to; i++) {
    const meta = Uint8Array.from({ length: META }, () => random.below(256))
    const address = Uint8Array.of(10, i >> 16, (i >> 8) & 255, i & 255)
    const words = { incarnation: 1, port: 7946, versions: VERSIONS, state: STATE.alive }
    writePushPullNode(writer, { ...words, name: utf8(`member-${i}`), address, meta })
  }
  return writer.copy()
}

function read(lone: LoneGossip, stream: number): StreamStep {
  const framing = { compression: true, label: new Uint8Array(0) }
  const streamReader = new StreamReader(framing, 'reply')
  for (const bytes of lone.written.get(stream) ?? []) streamReader.push(bytes)
  let step = streamReader.step()
  while (step.kind === 'working') step = streamReader.step()
  return step
}

for (const { compression, members } of [
  { compression: false, members: 80_000 },
  { compression: true, members: 40_000 },
]) {
  test(`exchanges ${members} members in parts, ${compression ? 'compressed' : 'plain'}`, () => {
    const random = new SeededRandom(1)
    const lone = new LoneGossip({ compression, pushPullInterval: 0 })
    const HALF = members / 2
    const ask = (stream: number, bytes: Uint8Array) => {
      lone.gossip.receive({ type: 'stream-accepted', stream, ip: '10.0.0.9', port: 4000 }, lone.now)
      lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
      lone.advance(0)
    }
    // The limit on new names of one address does not apply to a requested state.
    for (const [from, to] of [
      [0, HALF],
      [HALF, members],
    ]) {
      lone.command({ type: 'join', seeds: ['10.9.9.9'], ignoreOldEvents: false })
      const [{ stream }] = lone.dialled.splice(0)
      lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
      lone.gossip.receive({ type: 'stream-data', stream, bytes: state(from, to, random) }, lone.now)
      lone.advance(0)
    }
    assert.equal(lone.stats().members, members + 1)
    const names = new Set<string>()
    const claim = new Claim()
    let exchanges = 0
    for (; names.size <= members && exchanges < 10; exchanges++) {
      ask(exchanges + 1, state(9, 10, random))
      const step = read(lone, exchanges + 1)
      assert.equal(step.kind, 'push-pull')
      if (step.kind !== 'push-pull') return
      const reader = new Reader().reset(step.bytes, step.nodesStart)
      const part = new Set<string>()
      for (let i = 0; i < step.nodes; i++) {
        readPushPullNode(claim, reader)
        part.add(textOf(claim.bytes.subarray(claim.nodeStart, claim.nodeEnd)))
      }
      assert.equal(part.size, step.nodes, 'a member is in it twice')
      assert.ok(part.has('self') && part.has('member-9'), 'the two that exchange it are in every part')
      for (const name of part) names.add(name)
    }
    assert.equal(names.size, members + 1)
    assert.ok(exchanges >= 2 && exchanges <= 4, `${exchanges} exchanges`)
    assert.equal(lone.logged.filter((line) => /size that peers accept/.test(line)).length, 1)
  })
}

test('names a bounded part of the long-departed members in each state, and all of them in turn', () => {
  const lone = new LoneGossip({ compression: false, pushPullInterval: 0, reconnectInterval: 0 })
  const departed = Array.from({ length: 2_000 }, (_, i) => `old-${i}.`)
  for (const name of departed) lone.receive(alive({ name, incarnation: 1 }), dead(name, 1, name))
  lone.advance(60_000)
  lone.receive(alive({ name: 'running', incarnation: 1 }))
  assert.equal(lone.stats().left, departed.length)
  const named = new Set<string>()
  for (let stream = 1; stream <= 4; stream++) {
    lone.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.0.9', port: 4000 }, lone.now)
    lone.gossip.receive({ type: 'stream-data', stream, bytes: state(0, 0, new SeededRandom(1)) }, lone.now)
    lone.advance(0)
    const text = Buffer.concat(lone.written.get(stream) ?? []).toString('latin1')
    const names = new Set(text.match(/old-\d+\./g))
    assert.ok(names.size <= 512 && text.includes('running'), `${names.size} departed members`)
    for (const name of names) named.add(name)
  }
  assert.equal(named.size, departed.length)
})

/**
 * The first state of a large cluster is merged by a shorter way. It must have the same result as
 * the long one, which every other member takes.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STATE } from '../../../../src/wire/message-types.ts'
import { writePushPullHeader, writePushPullNode } from '../../../../src/wire/messages/claim.ts'
import { writePushPullState } from '../../../../src/wire/messages/push-pull-state.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { LoneGossip, VERSIONS } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const MEMBERS = 5_000
/** Members that need a closer look, by index. */
const ODD: Record<number, { name?: string; state?: number; incarnation?: number; versions?: Uint8Array }> = {
  7: { name: 'self', incarnation: 4 },
  600: { name: 'member-3' },
  601: { name: 'member-3', incarnation: 9 },
  1000: { state: STATE.dead },
  1001: { state: STATE.left },
  2047: { incarnation: 0 },
  2500: { state: STATE.suspect },
  3000: { versions: Uint8Array.of(1, 4, 2, 2, 5, 5) },
  3001: { versions: Uint8Array.of(0, 5, 2, 2, 5, 5) },
  4999: { state: 77 },
}

function stateOfCluster(): Uint8Array {
  const nodes = new Writer()
  const names = Array.from({ length: MEMBERS }, (_, i) => utf8(ODD[i]?.name ?? `member-${i}`))
  for (const [i, name] of names.entries()) {
    const address = i % 3 === 0 ? Uint8Array.of(10, 0, i >> 8, i & 255) : new Uint8Array(16).fill(i & 255)
    const words = { incarnation: 1 + (i % 300), port: i % 5 === 0 ? 0 : 7946, state: STATE.alive }
    writePushPullNode(nodes, { ...words, versions: VERSIONS, ...ODD[i], name, address, meta: name })
  }
  const tail = new Writer()
  const times = { lamportTime: 9_000, eventTime: 5, queryTime: 6 }
  const left = [utf8('member-1001')]
  const each = (visit: (name: Uint8Array, time: number) => void) => {
    for (const [i, name] of names.entries()) if (i % 7 > 0) visit(name, i)
  }
  const count = names.filter((_, i) => i % 7 > 0).length
  writePushPullState(tail, { ...times, left, statuses: { count, each }, slots: [] })
  const head = new Writer()
  writePushPullHeader(head, { join: true, nodes: MEMBERS, userStateLength: tail.length })
  return Buffer.concat([head.view(), nodes.view(), tail.view()])
}

/** All that a new node tells and knows after it has joined by this state. */
function joined(state: Uint8Array, validateNodeNames: boolean, maxMembers: number) {
  const lone = new LoneGossip({ compression: false, validateNodeNames, maxMembers })
  lone.command({ type: 'join', seeds: ['10.0.0.9:7946'] })
  const [{ stream }] = lone.dialled
  lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
  lone.advance(0)
  lone.gossip.receive({ type: 'stream-data', stream, bytes: state }, lone.now)
  lone.advance(2_000)
  const { toDetector, toDispatch, logged, replies } = lone
  const history = replies.get(lone.command({ type: 'history', name: '' }))
  return {
    stats: lone.stats(),
    events: lone.events,
    peers: lone.peers,
    history,
    toDetector,
    toDispatch,
    logged,
  }
}

for (const maxMembers of [100_000, 3_333])
  test(`merges the first state of a large cluster like any other, with room for ${maxMembers}`, () => {
    const state = stateOfCluster()
    // Names are checked one by one on the long way. All are valid.
    const [short, long] = [joined(state, false, maxMembers), joined(state, true, maxMembers)]
    assert.deepEqual(short, long)
    assert.ok(short.stats.members > 3_000)
  })

/**
 * Push/pull over the streams of a gossip actor: what is answered, what is merged, and which states
 * are refused as a whole.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { StreamReader } from '../../../../src/wire/framing/stream-reader.ts'
import { SERF, STATE } from '../../../../src/wire/message-types.ts'
import { writePushPullHeader } from '../../../../src/wire/messages/claim.ts'
import { readError, writeError } from '../../../../src/wire/messages/pings.ts'
import type { EventSlot } from '../../../../src/wire/messages/push-pull-state.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { decodeStream } from '../../../../src/wire/trees/decode.ts'
import {
  alive,
  dead,
  joinIntent,
  LoneGossip,
  leaveIntent,
  suspect,
  userEvent,
} from '../../../support/actors/gossip-alone.ts'
import { ask, type Entry, pushPull, type State } from '../../../support/actors/peer-state.ts'
import { utf8 } from '../../../support/text.ts'

const quiet = () => {
  const lone = new LoneGossip({ compression: false })
  lone.newEvents()
  return lone
}

test('answers with its state before the merge', () => {
  const lone = quiet()
  const tree = decodeStream(ask(lone, pushPull({ join: true, entries: [{ name: 'peer' }] })))
  assert.ok(tree.type === 'pushPull')
  assert.equal(tree.header?.Join, true)
  assert.deepEqual(
    tree.nodes.map((node) => node?.Name),
    ['self'],
  )
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

// An agent that hears of a leave after this state must not take it for an old one.
test('reports the status time from before the leave for a leaving member', () => {
  const lone = quiet()
  lone.receive(alive({ incarnation: 1, name: 'peer' }), joinIntent('peer', 5))
  const timeOf = (stream: number) => {
    const shown = inspect(decodeStream(ask(lone, pushPull({ entries: [] }), stream)), { depth: 9 })
    return /StatusLTimes.*?peer\W+(\d+)/s.exec(shown)?.[1]
  }
  assert.equal(timeOf(1), '5')
  lone.receive(leaveIntent('peer', 9))
  assert.equal(timeOf(2), '8')
})

test('applies each member of a state by its memberlist state', () => {
  const lone = quiet()
  lone.receive(
    ...['a', 'b', 'c', 'd'].map((name) =>
      alive({ incarnation: 1, name, address: [127, 0, 1, name.charCodeAt(0)] }),
    ),
  )
  lone.newEvents()
  ask(
    lone,
    pushPull({
      entries: [
        { name: 'a', state: STATE.dead },
        { name: 'b', state: STATE.suspect },
        { name: 'c', state: STATE.left },
        { name: 'd', state: 77 },
        { name: 'e' },
      ],
      statuses: [['c', 4]],
      left: ['c'],
    }),
  )
  assert.deepEqual(lone.newEvents(), ['leave c left', 'change c left', 'join e alive'])
  assert.equal(lone.stats().suspicions, 2)
})

test('does not check the members that it begins to watch because a state suspects them', () => {
  const names = [...'abcdefghijklmnopqrst']
  const checksAfter = (suspectAll: (lone: LoneGossip) => void) => {
    const lone = quiet()
    ask(lone, pushPull({ entries: names.map((name) => ({ name })) }))
    lone.advance(3_000)
    lone.toDetector.length = 0
    suspectAll(lone)
    lone.advance(1_000)
    return lone.toDetector.filter(({ type }) => type === 'check').length
  }
  const entries = names.map((name) => ({ name, state: STATE.dead }))
  assert.equal(
    checksAfter((lone) => ask(lone, pushPull({ entries }), 2)),
    0,
  )
  assert.ok(checksAfter((lone) => lone.receive(...names.map((name) => suspect(name, 1, 'a')))) > 10)
})

test('reports each new member once, with its Lamport time', () => {
  const lone = quiet()
  const slots = [{ lamportTime: 3, events: [{ name: utf8('deploy'), payload: null }] }]
  const entries = ['a', 'b', 'c'].map((name) => ({ name }))
  ask(lone, pushPull({ entries, statuses: Object.entries({ c: 7, a: 5 }), slots }))
  assert.deepEqual(lone.newEvents(), ['join c alive', 'join a alive', 'join b alive', 'user deploy@3'])
})

test('turns a failed member into a left one if the peer lists it as left', () => {
  const lone = quiet()
  ask(lone, pushPull({ entries: [{ name: 'peer' }] }))
  lone.receive(dead('peer', 1, 'self'))
  lone.newEvents()
  ask(lone, pushPull({ entries: [], statuses: [['peer', 20]], left: ['peer'] }))
  assert.deepEqual(lone.newEvents(), ['leave peer left'])
  lone.receive(leaveIntent('peer', 21))
  assert.deepEqual(lone.newEvents(), [], 'that time is taken')
})

test('keeps a live member that a peer still lists as left', () => {
  const lone = quiet()
  ask(lone, pushPull({ entries: [{ name: 'peer', incarnation: 3 }] }))
  lone.newEvents()
  const stale = { name: 'peer', state: STATE.left, incarnation: 2 }
  ask(lone, pushPull({ entries: [stale], statuses: [['peer', 20]], left: ['peer'] }))
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.stats()['folkmoot.left-by-rumour'], 1)
  // A leave intent of the member itself still counts.
  lone.receive(leaveIntent('peer', 21))
  assert.deepEqual(lone.newEvents(), ['change peer leaving'])
})

test('adds an unknown left member as alive when it returns', () => {
  const lone = quiet()
  const gone = { name: 'peer', state: STATE.left, incarnation: 2 }
  ask(lone, pushPull({ entries: [gone], statuses: [['peer', 20]], left: ['peer'] }))
  assert.deepEqual(lone.newEvents(), [])
  lone.receive(joinIntent('peer', 21), alive({ name: 'peer', incarnation: 3 }))
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('keeps a member leaving whose leave time comes again in a state', () => {
  const lone = quiet()
  ask(lone, pushPull({ entries: [{ name: 'peer' }] }))
  lone.receive(leaveIntent('peer', 21))
  lone.newEvents()
  ask(lone, pushPull({ entries: [{ name: 'peer' }], statuses: [['peer', 21]] }))
  assert.deepEqual(lone.newEvents(), [])
})

test('raises its clocks to those of the peer, and not further', () => {
  const lone = quiet()
  ask(lone, pushPull({ entries: [{ name: 'peer' }], times: [42, 50, 100] }))
  const { member_time, event_time, query_time } = lone.stats()
  assert.deepEqual([member_time, event_time, query_time], [42, 50, 100])
})

test('delivers buffered events of a state in the order of their times', () => {
  const lone = quiet()
  const slot = (lamportTime: number, ...names: string[]): EventSlot => ({
    lamportTime,
    events: names.map((name) => ({ name: utf8(name), payload: null })),
  })
  // The buffer has wrapped: the newest events come first.
  const slots = [slot(512, 'late'), slot(513, 'later', 'later still'), undefined, slot(3, 'early')]
  // The first state that a peer pushes unasked delivers no old events.
  ask(lone, pushPull({ entries: [{ name: 'peer' }], times: [1, 1, 1] }))
  lone.newEvents()
  ask(lone, pushPull({ entries: [{ name: 'peer' }], times: [1, 514, 1], slots }))
  assert.deepEqual(lone.newEvents(), [
    'user early@3',
    'user late@512',
    'user later@513',
    'user later still@513',
  ])
  lone.receive(userEvent('late', 512))
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.stats().event_queue, 0)
})

test('ignores only the Lamport times in a state that are too far ahead', () => {
  const slot = (lamportTime: number, name: string): EventSlot => ({
    lamportTime,
    events: [{ name: utf8(name), payload: null }],
  })
  const state: State = {
    entries: [{ name: 'peer' }],
    times: [2 ** 60, 2 ** 60, 2 ** 60],
    statuses: [
      ['far', 2 ** 61],
      ['peer', 7],
    ],
    left: ['far'],
    slots: [slot(2 ** 60, 'far'), slot(2, 'near'), slot(1, 'longer than any member may send'.repeat(300))],
  }
  const lone = quiet()
  ask(lone, pushPull({ entries: [] }))
  ask(lone, pushPull(state))
  assert.deepEqual(lone.newEvents(), ['join peer alive', 'user near@2'])
  const { member_time, event_time, query_time } = lone.stats()
  assert.deepEqual([member_time, event_time, query_time], [8, 3, 1])
  assert.deepEqual([lone.stats()['drop.lamport-time'], lone.stats()['drop.event-too-long']], [5, 1])
  const fresh = quiet()
  fresh.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: true })
  ask(fresh, pushPull(state), 77)
  assert.deepEqual(fresh.newEvents(), ['join peer alive'])
})

// A reference into the state would keep its whole buffer in memory.
test('copies events without all fields out of the state', () => {
  const lone = quiet()
  ask(lone, pushPull({ entries: [] }))
  const tail = new Writer()
  tail.byte(SERF.pushPull)
  tail.map(1)
  tail.text('Events')
  tail.array(1)
  tail.map(2)
  tail.text('LTime')
  tail.uint(5)
  tail.text('Events')
  tail.array(3)
  tail.map(1)
  tail.text('Name')
  tail.text('no payload')
  tail.map(1)
  tail.text('Payload')
  tail.text('no name')
  tail.map(0)
  const head = new Writer()
  writePushPullHeader(head, { join: false, nodes: 0, userStateLength: tail.length })
  ask(lone, Buffer.concat([head.view(), tail.view()]), 2)
  assert.deepEqual(lone.newEvents(), ['user no payload@5', 'user @5 no name', 'user @5'])
  const kept = lone.gossip.events.seen.slots[5]?.events.map(({ bytes }) => bytes.length)
  assert.ok(
    kept?.every((bytes) => bytes < 20),
    `${kept} bytes`,
  )
})

test('merges nothing of a state with one invalid entry', () => {
  for (const versions of [
    new Uint8Array(0),
    Uint8Array.of(1, 5, 2),
    Uint8Array.of(1, 5, 9, 2, 5, 5),
    Uint8Array.of(1, 5, 2, 2, 5, 6),
  ]) {
    const lone = quiet()
    const answer = ask(lone, pushPull({ entries: [{ name: 'peer' }, { name: 'odd', versions }] }))
    assert.equal(answer[0], 6, 'the answer is sent before the check')
    assert.deepEqual(lone.newEvents(), [])
    assert.equal(lone.stats()['drop.push-pull'], 1)
  }
})

// This is memberlist's verifyProtocol.
test('names the member whose protocol versions do not fit', () => {
  const old = Uint8Array.of(1, 5, 2, 2, 5, 5)
  const odd = Uint8Array.of(1, 5, 2, 2, 6, 6)
  const theirs = quiet()
  ask(theirs, pushPull({ entries: [{ name: 'peer' }, { name: 'odd-one', versions: odd }] }))
  assert.match(theirs.logged.join('\n'), /odd-one speaks memberlist 2 and serf 6; .* serf 2 to 5/)
  // Members in any state count, also dead ones, as in memberlist.
  const ours = quiet()
  ours.receive(alive({ incarnation: 1, name: 'known-odd', versions: odd }), dead('known-odd', 1, 'somebody'))
  ask(ours, pushPull({ entries: [{ name: 'peer', versions: old }] }))
  assert.match(ours.logged.join('\n'), /known-odd, whom we know, speaks memberlist 2 and serf 6/)
  assert.equal(ours.stats()['drop.push-pull'], 1)
})

test('refuses the 128th push/pull at the same time', () => {
  const lone = quiet()
  const open = (stream: number) => {
    const ip = `10.0.${stream >> 6}.1`
    lone.gossip.receive({ type: 'stream-accepted', stream, ip, port: 4000 }, lone.now)
    const bytes = pushPull({ entries: [{ name: 'peer' }] })
    lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
  }
  for (let stream = 1; stream <= 300; stream++) open(stream)
  assert.equal(lone.stats()['drop.stream-too-many-push-pulls'], 300 - 127)
  lone.advance(1_000)
  const answers = Array.from({ length: 300 }, (_, i) => answerOn(lone, i + 1))
  assert.deepEqual(answers, [
    ...new Array(127).fill('push-pull'),
    ...new Array(300 - 127).fill('too many push/pulls at once'),
  ])
  for (let stream = 301; stream <= 427; stream++) open(stream)
  lone.advance(1_000)
  assert.ok(lone.written.has(427))
  assert.equal(lone.stats()['drop.stream-too-many-push-pulls'], 300 - 127)
})

/** The answer on a stream of a peer: the kind of the message, or the text of an error. */
function answerOn(lone: LoneGossip, stream: number): string {
  const streamReader = new StreamReader({ compression: false, label: new Uint8Array(0) }, 'reply')
  for (const bytes of lone.written.get(stream) ?? []) streamReader.push(bytes)
  const step = streamReader.step()
  return step.kind === 'err' ? (readError(step.bytes, step.start, step.end) ?? '') : step.kind
}

test('merges nothing of a truncated or corrupt state', () => {
  const whole = pushPull({ entries: [{ name: 'peer' }], statuses: [['peer', 1]] })
  const lone = quiet()
  const rotten = whole.slice()
  rotten[whole.length - 7] = 0xc1
  ask(lone, rotten, 1)
  ask(lone, whole.subarray(0, whole.length - 3), 2)
  const { listed } = lone.stats()
  assert.equal(listed, 2, 'members of the first came before what was rotten; nothing of the second')
  assert.equal(lone.stats()['drop.push-pull-state'], 1)
  assert.deepEqual(lone.newEvents(), ['join peer alive'], 'and reports them')
  lone.advance(20_000)
  assert.equal(lone.stats()['drop.stream-timeout'], 1)
})

test('rejects a join when the peer does not answer in time', () => {
  const lone = quiet()
  const id = lone.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: false })
  const [{ stream, ip, port }] = lone.dialled
  assert.deepEqual([ip, port], ['127.0.0.5', 7946])
  lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
  lone.advance(25_000)
  const outcome = lone.replies.get(id)
  assert.ok(outcome && !outcome.ok)
  assert.equal(outcome.error.code, 'ERR_JOIN_FAILED')
  assert.match(outcome.error.message, /no answer within/)
})

test('dials ten seeds at once, and the next when one is done', () => {
  const lone = quiet()
  const seeds = Array.from({ length: 12 }, (_, i) => `127.0.0.${i + 10}`)
  lone.command({ type: 'join', seeds, ignoreOldEvents: false })
  assert.equal(lone.dialled.length, 10)
  lone.gossip.receive({ type: 'stream-closed', stream: lone.dialled[3].stream, error: 'refused' }, lone.now)
  assert.equal(lone.dialled.length, 11)
})

test('ignores old events for good after a join that ignores them', () => {
  const lone = quiet()
  lone.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: true })
  const [{ stream }] = lone.dialled
  lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
  lone.advance(10)
  const old: EventSlot = { lamportTime: 5, events: [{ name: utf8('old'), payload: null }] }
  lone.gossip.receive(
    {
      type: 'stream-data',
      stream,
      bytes: pushPull({ join: true, entries: [{ name: 'peer' }], times: [1, 9, 1], slots: [old] }),
    },
    lone.now,
  )
  lone.advance(50)
  lone.receive(userEvent('older', 8), userEvent('at the line', 9))
  assert.deepEqual(
    lone.newEvents().filter((event) => event.startsWith('user')),
    ['user at the line@9'],
  )
})

test('ignores old events of other peers while such a join runs', () => {
  const lone = quiet()
  lone.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: true })
  const old: EventSlot = { lamportTime: 5, events: [{ name: utf8('old'), payload: null }] }
  const state = pushPull({ entries: [{ name: 'peer' }], times: [1, 9, 1], slots: [old] })
  ask(lone, state, 77)
  lone.receive(userEvent('older', 8), userEvent('at the line', 9))
  const events = lone.newEvents().filter((event) => event.startsWith('user'))
  assert.deepEqual(events, ['user at the line@9'])
  const other = quiet()
  ask(other, pushPull({ entries: [{ name: 'peer' }], times: [1, 1, 1] }), 76)
  ask(other, state, 77)
  assert.ok(other.newEvents().includes('user old@5'), 'without such a join it is heard')
})

test('delivers new events once such a join has reached a member', () => {
  const lone = quiet()
  lone.command({ type: 'join', seeds: ['127.0.0.5', '127.0.0.6'], ignoreOldEvents: true })
  const [{ stream }] = lone.dialled
  const slot = (lamportTime: number): EventSlot => ({
    lamportTime,
    events: [{ name: utf8('e'), payload: null }],
  })
  const bytes = pushPull({ join: true, entries: [{ name: 'peer' }], times: [1, 9, 1], slots: [slot(8)] })
  lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
  lone.advance(50)
  ask(lone, pushPull({ entries: [{ name: 'other' }], times: [1, 12, 1], slots: [slot(8), slot(11)] }), 78)
  assert.deepEqual(
    lone.newEvents().filter((event) => event.startsWith('user')),
    ['user e@11'],
  )
})

test('serves other mail while it merges a large state', () => {
  const lone = quiet()
  const entries = Array.from({ length: 10_000 }, (_, i) => ({ name: `m${i}` }))
  lone.gossip.receive({ type: 'stream-accepted', stream: 1, ip: '127.0.1.1', port: 4000 }, 0)
  lone.gossip.receive({ type: 'stream-data', stream: 1, bytes: pushPull({ entries }) }, 0)
  let slices = 0
  let received = 0
  while (lone.gossip.wakeAt <= lone.now) {
    slices += 1
    lone.gossip.wake(lone.now)
    // An event comes during the merge, and is handled in its own turn.
    if (slices === 6) {
      lone.gossip.receive({ type: 'command', id: 900, command: { type: 'metrics' } }, lone.now)
      received = lone.replies.has(900) ? 1 : 0
    }
  }
  assert.ok(slices > 8, `${slices} slices`)
  assert.equal(received, 1)
  assert.equal(lone.stats().listed, 10_001)
})

test('limits new names in pushed states, but not in requested ones', () => {
  const entries = Array.from({ length: 16_500 }, (_, i) => ({ name: `m${i}` }))
  const lone = quiet()
  ask(lone, pushPull({ entries }))
  lone.advance(1_000)
  assert.equal(lone.stats()['drop.new-names-rate'], 16_500 - 16_384)
  const joining = quiet()
  joining.command({ type: 'join', seeds: ['127.0.1.1'], ignoreOldEvents: false })
  const [{ stream }] = joining.dialled
  joining.gossip.receive({ type: 'stream-connected', stream }, joining.now)
  joining.gossip.receive(
    { type: 'stream-data', stream, bytes: pushPull({ entries, join: true }) },
    joining.now,
  )
  joining.advance(1_000)
  assert.equal(joining.stats().members, 16_501)
})

test('checks the protocol versions of dead members as memberlist does', () => {
  const speaks = (memberlist: number, serf: number) => Uint8Array.of(1, 5, memberlist, 2, 5, serf)
  const refused = (entries: Entry[], ours: Uint8Array[] = []) => {
    const lone = quiet()
    lone.receive(...ours)
    ask(lone, pushPull({ entries: [...entries, { name: 'newcomer' }] }))
    return !lone.newEvents().some((event) => event.startsWith('join newcomer'))
  }
  // Refused: a dead member of the peer speaks a version that no live member understands.
  assert.ok(refused([{ name: 'dead', state: STATE.dead, versions: speaks(9, 5) }]))
  assert.ok(refused([{ name: 'left', state: STATE.left, versions: speaks(2, 9) }]))
  assert.ok(!refused([{ name: 'dead', state: STATE.dead, versions: speaks(3, 4) }]))
  // The ranges of dead members do not narrow the common range. Those of live members on
  // both sides do.
  const narrow = Uint8Array.of(1, 1, 1, 2, 3, 3)
  assert.ok(!refused([{ name: 'dead', state: STATE.dead, versions: Uint8Array.of(1, 1, 1, 2, 3, 3) }]))
  assert.ok(refused([{ name: 'old', versions: narrow }]))
  const old = alive({ incarnation: 1, name: 'o0', versions: narrow })
  assert.ok(refused([], [old]))
})

/**
 * The error of a join that is answered with these bytes. Without bytes, each connection is closed.
 */
function refusalOf(lone: LoneGossip, bytes: Uint8Array | undefined) {
  const id = lone.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: false })
  for (let tries = 0; tries < 10; tries++) {
    for (const { stream } of lone.dialled.splice(0)) {
      lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
      if (bytes === undefined) lone.gossip.receive({ type: 'stream-closed', stream, error: '' }, lone.now)
      else lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
    }
    lone.advance(bytes === undefined ? 200 : 5)
  }
  const outcome = lone.replies.get(id)
  return outcome === undefined || outcome.ok ? undefined : outcome.error
}

test('reports why a seed refuses a join', () => {
  const future = [{ name: 'peer', versions: Uint8Array.of(1, 5, 2, 2, 5, 6) }]
  for (const [bytes, reason] of [
    [pushPull({ join: true, entries: future }), 'version'],
    [undefined, 'label'],
    [writeError('no, thank you'), 'other'],
  ] as const) {
    const error = refusalOf(quiet(), bytes)
    assert.equal(error?.code, 'ERR_JOIN_REFUSED')
    assert.equal(error?.details.reason, reason)
  }
  const labelled = new LoneGossip({ compression: false, label: 'blue' })
  assert.equal(refusalOf(labelled, writeError('no'))?.details.reason, 'label')
})

test('answers a join when its own alive message comes back', () => {
  const lone = quiet()
  const state = pushPull({ join: true, entries: [{ name: 'peer' }] })
  const id = lone.command({ type: 'join', seeds: ['127.0.0.5'], ignoreOldEvents: false })
  const [{ stream }] = lone.dialled.splice(0)
  lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes: state }, lone.now)
  // Gossip gets time to bring the message back first, since an ack would use up one of
  // its few sends.
  lone.advance(500)
  assert.ok(!lone.toDetector.some(({ type }) => type === 'ping'))
  lone.advance(200)
  assert.ok(lone.toDetector.some(({ type }) => type === 'ping'))
  lone.receive(alive({ incarnation: 1, name: 'self', address: [127, 0, 0, 9] }))
  lone.receive(alive({ incarnation: 1, name: 'peer', address: [127, 0, 1, 112] }))
  assert.equal(lone.replies.get(id), undefined)
  lone.receive(alive({ incarnation: 1, name: 'self', address: [127, 0, 0, 1], meta: encodeTags({}, 5) }))
  assert.equal(lone.replies.get(id)?.ok, true)
})

test('sends a new member its own entry right after the join', () => {
  // No gossip tick comes in between.
  const lone = new LoneGossip({ compression: false, gossipInterval: 30_000, broadcastTimeout: 60_000 })
  const shown = () =>
    lone.sentTo(7946).filter((message) => message.includes(Buffer.from('peer').toString('hex')))
  ask(lone, pushPull({ join: true, entries: [{ name: 'peer' }] }))
  assert.equal(shown().length, 1)
  ask(lone, pushPull({ entries: [{ name: 'peer' }] }), 2)
  ask(lone, pushPull({ join: true, entries: [{ name: 'peer' }, { name: 'friend' }] }), 3)
  assert.deepEqual(shown(), [])
  lone.receive(alive({ incarnation: 9, name: 'x-taken', address: [127, 0, 9, 9] }))
  ask(lone, pushPull({ join: true, entries: [{ name: 'x-taken' }] }), 4)
  assert.deepEqual(
    lone.sentTo(7946).filter((message) => message.includes(Buffer.from('x-taken').toString('hex'))),
    [],
  )
})

test('lists a reaped member as alive when it returns, although a peer had it as left', () => {
  const lone = quiet()
  lone.receive(alive({ incarnation: 1, name: 'peer' }), dead('peer', 1, 'peer'))
  lone.command({ type: 'force-leave', name: 'peer', prune: true })
  assert.ok(lone.newEvents().includes('reap peer left'))
  ask(lone, pushPull({ entries: [], statuses: [['peer', 20]], left: ['peer'] }))
  lone.receive(alive({ incarnation: 2, name: 'peer' }))
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('keeps the members of a state in which a status time is malformed, and counts that', () => {
  const lone = quiet()
  const state = Buffer.from(pushPull({ entries: [{ name: 'peer' }], statuses: [['peer', 5]] }))
  const emptyArray = 0x90
  state[state.lastIndexOf('peer\x05') + 'peer'.length] = emptyArray
  ask(lone, state)
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
  assert.equal(lone.stats()['drop.push-pull-state'], 1)
})

test('closes the connection of a rejoin when it leaves', () => {
  const lone = new LoneGossip({ rejoin: { seeds: ['127.0.0.9'] } })
  const [{ stream }] = lone.dialled
  assert.equal(lone.closedStreams.length, 0)
  lone.command({ type: 'leave' })
  assert.deepEqual(lone.closedStreams, [stream])
})

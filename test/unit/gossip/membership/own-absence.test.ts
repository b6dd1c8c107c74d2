/** Each sign of an absence by itself, since Serf agents give only some of them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STATE } from '../../../../src/wire/message-types.ts'
import { encodeTree } from '../../../../src/wire/trees/encode.ts'
import {
  alive,
  dead,
  hex,
  LoneGossip,
  leaveIntent,
  OLD_VERSIONS,
  suspect,
  VERSIONS,
} from '../../../support/actors/gossip-alone.ts'

const reportsOf = ({ toDispatch }: LoneGossip) =>
  toDispatch.filter((mail) => mail.type === 'notice' && mail.notice.type === 'uncounted-loss').length

function joined(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.advance(1_000)
  return lone
}

for (const [sign, give] of Object.entries<(lone: LoneGossip) => void>({
  'a dead message': (lone) => lone.receive(dead('self', 1, 'peer')),
  'a dead message after the refutation': (lone) =>
    lone.receive(suspect('self', 1, 'peer'), dead('self', 1, 'peer')),
  'a return': (lone) => lone.receive(dead('self', 0, 'peer')),
  'a forced leave': (lone) => lone.receive(leaveIntent('self', 9)),
  'a suspension': (lone) => lone.gossip.receive({ type: 'resumed', suspendedMs: 8_000 }, lone.now),
})) {
  test(`reports ${sign} once`, () => {
    const lone = joined()
    give(lone)
    lone.advance(999)
    give(lone)
    assert.equal(reportsOf(lone), 1)
  })

  test(`does not report ${sign} while it is alone, or after its leave`, () => {
    const [alone, left] = [new LoneGossip(), joined()]
    left.command({ type: 'leave' })
    for (const lone of [alone, left]) {
      give(lone)
      assert.equal(reportsOf(lone), 0)
    }
  })
}

test('reports a push/pull that lists it as dead, but none that lists it as suspect', () => {
  const lone = joined()
  const own = { Addr: Uint8Array.of(127, 0, 0, 1), Incarnation: 1, Meta: null, Name: 'self', Port: 7946 }
  const reports = [STATE.suspect, STATE.dead].map((state) => {
    const stream = 1_000 + state
    const bytes = encodeTree({
      type: 'pushPull',
      header: { Join: false, Nodes: 1, UserStateLen: 0 },
      nodes: [{ ...own, State: state, Vsn: VERSIONS }],
      userState: new Uint8Array(0),
    })
    lone.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.0.2', port: 4_000 }, lone.now)
    lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
    lone.advance(50)
    return reportsOf(lone)
  })
  assert.deepEqual(reports, [0, 1])
})

test('reports a return that comes with a new peer, unless that is its first', () => {
  const reports = [new LoneGossip(), joined()].map((lone) => {
    lone.receive(alive({ incarnation: 1, name: 'new', port: 8_000 }), dead('self', 0, 'new'))
    return reportsOf(lone)
  })
  assert.deepEqual(reports, [0, 1])
})

test('treats neither the refutation nor the death of another member as an absence', () => {
  const lone = joined()
  const other = (incarnation: number) => alive({ incarnation, name: 'other', port: 8_000 })
  lone.receive(other(1), suspect('other', 1, 'peer'), other(2))
  assert.equal(lone.sentTo(8_000).includes(hex(dead('other', 0, 'self'))), false)
  lone.receive(dead('other', 2, 'peer'))
  assert.equal(reportsOf(lone), 0)
})

test('reports a second verdict, but no late copy of the first', () => {
  const lone = joined()
  const reports = [1, 1, 2].map((incarnation) => {
    lone.receive(dead('self', incarnation, 'peer'))
    lone.advance(2_000)
    return reportsOf(lone)
  })
  assert.deepEqual(reports, [1, 1, 2])
})

test('reports a verdict during a stall when the main thread recovers, and no stall without one', () => {
  const lone = new LoneGossip({ hostStall: { after: 1_000, action: 'fail' } })
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  const reports = [suspect, dead, suspect].flatMap((accuse) => {
    lone.advance(2_000)
    lone.gossip.receive({ type: 'main-thread', state: 'stalled' }, lone.now)
    lone.receive(accuse('self', 1, 'peer'))
    const during = reportsOf(lone)
    lone.gossip.receive({ type: 'main-thread', state: 'recovered' }, lone.now)
    return [during, reportsOf(lone)]
  })
  assert.deepEqual(reports, [0, 0, 0, 1, 1, 1])
})

const stamp = (id: number, incarnation: number) => ({
  id,
  generation: id,
  since: 1,
  incarnation,
  isShared: false,
})

for (const [who, before, after, isTold] of [
  ['the same process', { stamp: stamp(7, 1) }, { stamp: stamp(7, 2) }, true],
  ['a process whose stamp Serf has dropped', { stamp: stamp(7, 1) }, {}, true],
  ['a new process', { stamp: stamp(7, 1) }, { stamp: stamp(8, 2) }, false],
  ['a Serf agent', { versions: OLD_VERSIONS }, { versions: OLD_VERSIONS }, false],
] as const)
  test(`${isTold ? 'tells' : 'does not tell'} ${who} of its return`, () => {
    const lone = joined()
    const member = { name: 'away', port: 8_000 }
    lone.receive(alive({ ...member, incarnation: 1, ...before }))
    lone.receive(dead('away', 1, 'peer'))
    lone.receive(alive({ ...member, incarnation: 2, ...after }))
    assert.equal(lone.sentTo(member.port).includes(hex(dead('away', 0, 'self'))), isTold)
  })

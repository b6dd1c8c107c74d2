/**
 * A preformed cluster, whose members know each other from the start, behaves like one that has
 * formed by joins and is at rest.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SETTLE_MS, sendState, stateOf } from '../../src/simulator/preformed-pool.ts'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import { type SimulatedNode, World } from '../support/simulated/simulator.ts'

const MEMBERS = IS_FULL_MATRIX ? 512 : 192
const FEW = 128

test(`starts ${MEMBERS} members that list each other, without gossip or failures`, () => {
  const options = { compression: false }
  const world = new World({ seed: 3, handling: 'share', applications: 'light', options, keep: isTold })
  const nodes = world.preformedPool(MEMBERS)
  world.run(1_000)
  for (const { inside, name } of nodes) {
    assert.equal(inside?.gossip.context.members.aliveCount, MEMBERS, name)
    assert.equal(seenBy(inside?.dispatch.view), MEMBERS, name)
    assert.equal(inside?.detector.context.probeList.probed.length, MEMBERS - 1, name)
  }
  const before = world.network.counters.snapshot().sent
  world.run(5_000)
  // Each probe is one ping and one ack. Nothing is gossiped.
  const sent = (world.network.counters.snapshot().sent - before) / MEMBERS / 5
  assert.ok(sent > 1.8 && sent < 2.2, `${sent} datagrams a second and member`)
  assert.deepEqual(world.transitions, [])
  world.event(nodes[0], 'all')
  world.run(3_000)
  assert.equal(world.transitions.length, MEMBERS)
})

test('gives a preformed member the state of a push/pull', () => {
  const options = { compression: false }
  const copied = new World({ seed: 4, handling: 'share', applications: 'light', options })
  const told = new World({ seed: 4, handling: 'share', applications: 'light', options })
  copied.preformedPool(MEMBERS)
  const state = stateOf(told.start(MEMBERS))
  for (const index of IS_FULL_MATRIX ? [2, 300, MEMBERS - 1] : [2, MEMBERS - 1]) {
    sendState(told.nodes[index], state)
    told.run(SETTLE_MS)
    const [one, other] = [copied.nodes[index], told.nodes[index]].map(known)
    for (const [what, value] of Object.entries(one))
      assert.deepEqual(value, other[what], `${what} of ${index}`)
  }
})

test('ignores events from before the start of a preformed member', () => {
  const options = { compression: false, pushPullInterval: 1_000 }
  const world = new World({ seed: 6, handling: 'share', applications: 'light', options, keep: isTold })
  const nodes = world.preformedPool(FEW)
  const names = ['one', 'two', 'three', 'four', 'five']
  for (const name of names) {
    world.event(nodes[world.faults.below(FEW)], name)
    world.run(250)
  }
  world.run(5_000)
  for (const name of names)
    assert.equal(world.transitions.filter((seen) => seen.name === name).length, FEW, name)
})

test('delivers the same events when states are compared, not written', () => {
  const [written, compared] = (['written', 'compared'] as const).map((states) => {
    const options = { compression: false, pushPullInterval: 5_000 }
    const weather = { loss: 0.1, duplicates: 0, delay: [0.1, 1] } as const
    const world = new World({ seed: 5, handling: 'share', applications: 'light', states, options, weather })
    const nodes = world.preformedPool(FEW)
    world.run(5_000)
    nodes[7].kill()
    world.event(nodes[9], 'all')
    world.run(30_000)
    return world
  })
  const bytes = (world: World) => world.network.counters.get('stream-bytes')
  assert.ok(bytes(written) > 5 * bytes(compared), `${bytes(written)} and ${bytes(compared)} bytes`)
  assert.ok(written.transitions.filter(({ kind }) => kind === 'failed').length >= FEW - 1)
  assert.equal(compared.hash, written.hash)
})

/** All that a node knows of the others, by name. */
function known({ inside }: SimulatedNode): Record<string, unknown> {
  assert.ok(inside?.members)
  const { gossip, detector, dispatch, members: records } = inside
  const { members: table } = gossip.context
  const rows = [...Array(table.rowCount).keys()].filter((row) => table.isUsed(row))
  const members = rows.map((row) => {
    // Copies leave out the process marks, to save memory.
    const { name, address, meta, versions, stamp: _, ...numbers } = structuredClone(table.fields(row))
    assert.equal(table.find(name, 0, name.length), row)
    const serf = [table.status[row], table.statusTime(row), table.instance.get(row)]
    const host = dispatch.known.of(row)
    return { name: String(name), address, meta, versions, ...numbers, serf, host, goneAt: table.goneAt(row) }
  })
  const peers = Array.from({ length: detector.context.probeList.size }, () =>
    detector.context.probeList.next(),
  ).map((peer) => {
    assert.ok(peer)
    assert.ok(detector.context.probeList.isCurrent(peer.row, peer.instance))
    return { ...peer, row: String(table.name(peer.row)), name: String(peer.name) }
  })
  const seen: Record<string, unknown>[] = []
  records.each((row, picture) => {
    assert.deepEqual([...picture.name], [...table.name(row)])
    const { status, incarnation, statusTime, instance, port } = picture
    const [name, bytes] = [String(picture.name), String(picture.bytes.slice(16, picture.length))]
    seen.push({ name, status, incarnation, statusTime, instance, port, bytes })
  })
  const versions: unknown[] = []
  table.versions.each((...set) => versions.push(structuredClone(set)))
  return {
    members: byName(members),
    peers: byName(peers),
    seen: byName(seen),
    versions,
    counts: [
      table.size,
      table.aliveCount,
      table.nodeCount,
      table.rowCount,
      detector.context.probeList.peers,
      records.size,
    ],
    own: [gossip.context.members.name(0), dispatch.known.of(0)],
  }
}

function byName<Named extends { name?: unknown }>(all: Named[]): Named[] {
  return all.sort((a, b) => (String(a.name) < String(b.name) ? -1 : 1))
}

function seenBy(view: { each(visit: () => void): void } | undefined): number {
  let seen = 0
  view?.each(() => {
    seen += 1
  })
  return seen
}

function isTold({ kind }: { kind: string }): boolean {
  return kind === 'user' || kind === 'failed' || kind === 'leave'
}

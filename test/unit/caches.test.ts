/** A cache never changes a result: each one is compared with an uncached function, under seeded random calls. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterBase } from '../../src/cluster/cluster-base.ts'
import type { MemberFilter } from '../../src/cluster/event-types.ts'
import { Mirror } from '../../src/cluster/members/mirror.ts'
import { ownersOf } from '../../src/cluster/members/owner.ts'
import { memberQuery } from '../../src/cluster/messaging/messaging.ts'
import { PacketFilter } from '../../src/detector/packet-filter.ts'
import { MemberView } from '../../src/dispatch/member-view.ts'
import { LiveNames } from '../../src/dispatch/queries/awaited-names.ts'
import { SendTimes } from '../../src/gossip/broadcast/send-times.ts'
import { SequenceTable } from '../../src/gossip/events/sequence-table.ts'
import { FrameReader } from '../../src/links/frames/frame-reader.ts'
import { encodeFrame, FRAME } from '../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../src/links/memory-budget.ts'
import { EventPositionTracker } from '../../src/mail/event-position.ts'
import { EVENT, EventReader, STATUS, writeMemberRecord } from '../../src/mail/event-records.ts'
import { type Member, memberOf } from '../../src/mail/member.ts'
import { ByteBuffer } from '../../src/util/byte-buffer.ts'
import { SeededRandom } from '../../src/util/random.ts'
import { Patterns } from '../../src/wire/filters/tag-filters.ts'
import { compress } from '../../src/wire/framing/lzw.ts'
import { wrapCompressed, writePacket } from '../../src/wire/framing/packet.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import { SEED } from '../support/scale.ts'
import { utf8 } from '../support/text.ts'

const random = new SeededRandom(SEED)
const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]
const CALLS = 1_000
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'é', '']

/** A member table that changes at random, with reused rows, and writes the records of its changes. */
class Table {
  readonly #rows = new Map<number, { member: Member; instance: number }>()
  #instances = 0

  get members(): Member[] {
    return [...this.#rows.values()].map(({ member }) => member).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  clear(): void {
    this.#rows.clear()
  }

  change(): Uint8Array {
    const pack = new ByteBuffer()
    for (let left = 1 + random.below(3); left > 0; left--) {
      const row = random.below(NAMES.length - 2)
      const known = this.#rows.get(row)
      const isReaped = known !== undefined && random.below(5) === 0
      const taken = this.members.map(({ name }) => name)
      const instance = known?.instance ?? ++this.#instances
      const at = pack.length
      writeMemberRecord(pack, isReaped ? EVENT.memberReap : EVENT.memberState, {
        row,
        instance,
        incarnation: 1,
        status: pick([STATUS.alive, STATUS.alive, STATUS.alive, STATUS.leaving, STATUS.left, STATUS.failed]),
        statusTime: 1,
        port: 7946,
        versions: Uint8Array.of(1, 5, 2, 1, 5, 5),
        address: Uint8Array.of(127, 0, 0, 1),
        name: utf8(known?.member.name ?? pick(NAMES.filter((name) => !taken.includes(name)))),
        meta: encodeTags(
          {
            ...pick([{}, { role: 'web' }, { role: 'web,db' }]),
            ...pick([{}, { zone: '1' }, { zone: 'null' }, { draining: 'true' }]),
          },
          5,
        ),
      })
      if (isReaped) this.#rows.delete(row)
      else
        this.#rows.set(row, {
          member: memberOf(new EventReader(pack.bytes.slice(at, pack.length))),
          instance,
        })
    }
    return pack.take()
  }
}

class MemberList extends ClusterBase<Member, Record<string, never>> {
  constructor(mirror: Mirror, draining: () => string | undefined) {
    super({
      all: () => mirror.members(),
      alive: () => mirror.alive(),
      get: (name) => mirror.member(name),
      count: () => mirror.size,
      until: () => Promise.reject(),
      randomByte: () => 0,
      draining,
    })
  }
}

/** JavaScript can pass any value for a tag. */
function randomFilter(): MemberFilter {
  const entries = [
    ['role', pick(['web', 'db', undefined])],
    ['zone', pick(['1', 'null', '-', undefined, null, 1, Number.NaN, 1n, { toJSON: () => '1' }])],
  ].filter(() => random.below(2) === 0)
  return {
    ...(random.below(8) === 0 && { name: pick(NAMES) }),
    ...pick([{}, {}, { status: 'alive' }, { status: 'failed' }, { status: undefined }] as const),
    ...pick([{}, {}, { ready: true }, { ready: false }, { ready: undefined }]),
    ...(random.below(4) > 0 && { tags: Object.fromEntries(entries) }),
  }
}

function plainFilter(members: Member[], filter: MemberFilter, draining?: string): Member[] {
  return members.filter(({ name, status, tags }) => {
    const isReady = status === 'alive' && tags.draining !== 'true' && name !== draining
    const hasTag = ([tag, value]: [string, string | undefined]) =>
      tags[tag] === value || (value !== undefined && tags[tag]?.split(',').includes(value))
    const isWanted = (filter.name ?? name) === name && (filter.status ?? status) === status
    return (
      isWanted && (filter.ready ?? isReady) === isReady && Object.entries(filter.tags ?? {}).every(hasTag)
    )
  })
}

test('members(), owner(), owners(), pick() and the filters of subscribers()', () => {
  const [table, mirror] = [new Table(), new Mirror()]
  let draining: string | undefined
  const list = new MemberList(mirror, () => draining)
  const filterOfKey = new Map<string, MemberFilter>()
  for (let call = 0; call < 3 * CALLS; call++) {
    if (random.below(300) === 0) {
      mirror.keepAcrossRestart()
      table.clear()
    }
    if (mirror.isStale || random.below(8) === 0) mirror.apply(table.change(), call)
    if (random.below(100) === 0) draining = pick([undefined, 'a', 'b'])
    const filter = randomFilter()
    const expected = (wanted: MemberFilter) => plainFilter(table.members, wanted, draining)
    assert.deepEqual(list.members(filter), expected(filter))

    const candidates = expected({ ready: true, ...filter })
    const key = `key-${random.below(20)}`
    const ranks = ownersOf(
      key,
      Number.POSITIVE_INFINITY,
      candidates.map((member) => ({ ...member })),
    )
    const service = { ...filter, tags: filter.tags ?? {} }
    assert.deepEqual([list.owner(key, service), list.owners(key, 2, service)], [ranks[0], ranks.slice(0, 2)])
    const picked = candidates.map(() => list.pick(service)?.name).sort()
    assert.deepEqual(
      picked,
      candidates.map(({ name }) => name),
    )

    const query = memberQuery(filter, (wanted) => list.members(wanted))
    const first = filterOfKey.get(query.key) ?? filter
    filterOfKey.set(query.key, first)
    assert.deepEqual(
      query.members(),
      expected(first).filter(({ status }) => status === 'alive'),
    )
  }
})

test('the live members of dispatch', () => {
  const [table, view] = [new Table(), new MemberView(utf8('a'))]
  const names = new LiveNames(view)
  for (let call = 0; call < CALLS; call++) {
    if (call < 5 || random.below(2) === 0) view.apply(table.change())
    if (call < 5 || random.below(2) === 0) continue
    const live = table.members.filter(({ status }) => status === 'alive' || status === 'leaving')
    assert.deepEqual([view.liveCount, [...names.all].sort()], [live.length, live.map(({ name }) => name)])
  }
})

test('compiled patterns', () => {
  const patterns = new Patterns()
  for (let call = 0; call < CALLS; call++) {
    const pattern = `${pick(['^', '', '('])}${random.below(40)}`
    const text = String(random.below(200))
    assert.equal(patterns.isIn(pattern, text), new Patterns().isIn(pattern, text))
  }
})

test('encoded topics, also after a frame was overwritten', () => {
  for (let call = 0; call < 10 * CALLS; call++) {
    const topic = `${pick(['t', 'é'])}${random.below(5_000)}`
    const frame = encodeFrame(FRAME.message, 0, topic)
    assert.equal(frame.subarray(frame.length - Buffer.byteLength(topic)).toString(), topic)
    frame.fill(0)
  }
})

test('the last decoded topic, also after its bytes were overwritten', () => {
  const topics: string[] = []
  const reader = new FrameReader(
    {
      onFrame: ({ topic }) => void topics.push(topic),
      hasRoomFor: () => true,
      onSkipped: () => assert.fail('a frame is skipped'),
      onViolation: assert.fail,
    },
    new MemoryBudget(2 ** 30),
  )
  for (let call = 0; call < CALLS; call++) {
    const topic = pick(['', 'a', 'b', 'ab', 'aa', 'é'])
    const frame = encodeFrame(FRAME.gap, 0, topic)
    reader.read(frame)
    assert.deepEqual(topics.splice(0), [topic])
    frame.fill('a')
  }
})

test('the last compressed packet, with a buffer that its caller reuses', () => {
  const message = new Uint8Array(300)
  for (let call = 0; call < CALLS; call++) {
    if (random.below(2) === 0) message[random.below(3)] = random.below(3)
    const packet = writePacket(message, 'plain', { compression: true, label: new Uint8Array(0) })
    assert.deepEqual(packet, wrapCompressed(compress(message)))
    packet.fill(0)
  }
})

test('the last source address of the packet filter', () => {
  const newFilter = () =>
    new PacketFilter({ cidrsAllowed: ['127.0.0.0/24'], requireNodeNames: false }, { now: 0 })
  const filter = newFilter()
  for (let call = 0; call < CALLS; call++) {
    const ip = pick(['127.0.0.1', '127.0.1.1', '::ffff:127.0.0.2', '::1', ''])
    assert.equal(filter.acceptsAliveFrom(ip), newFilter().acceptsAliveFrom(ip))
  }
})

test('the send times of gossip', () => {
  const newTimes = () =>
    new SendTimes({ gossipInterval: 200, gossipNodes: 3, extraGossipRounds: 8 }, { now: 0 })
  const times = newTimes()
  for (let call = 0; call < CALLS; call++) {
    const [limit, others] = [pick([4, 8, 16]), pick([1, 2, 30, 1_000])]
    assert.deepEqual(times.early(limit, others), newTimes().early(limit, others))
  }
})

test('the last sequence of events, if two senders have the same process number', () => {
  const table = new SequenceTable()
  const tracker = new EventPositionTracker({ first: 0, next: 0, sequences: [] })
  const positions = new Map<string, number>()
  for (let call = 0; call < CALLS; call++) {
    const [name, processNumber] = [pick(['a', 'b']), pick([1, 2])]
    const [key, senderName] = [`${name} ${processNumber}`, utf8(name)]
    const found = table.find(senderName, 0, 1, processNumber)
    const plain = [...table.all].find(
      (one) => one.source[0] === senderName[0] && one.processNumber === processNumber,
    )
    assert.equal(found, plain)
    if (found === undefined) table.add(senderName, processNumber)
    else if (random.below(4) === 0) table.remove(found)

    const seq = positions.get(key) ?? 1
    positions.set(key, seq + 1)
    tracker.add({ lamportTime: call, senderName, processNumber, seq })
    assert.deepEqual(
      new Map(tracker.position.sequences.map((one) => [`${one.source} ${one.processNumber}`, one.next])),
      positions,
    )
  }
})

/**
 * The metrics of memberlist in virtual time: their names, their kinds, and the events
 * that change them.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Metric, metricsOf } from '../../src/metrics/metrics.ts'
import type { Report } from '../../src/util/counters.ts'
import { helpOf } from '../../src/util/metric-names.ts'
import { type SimulatedNode, World } from '../support/simulated/simulator.ts'

const SECOND = 1_000
const LABEL = 'blue'
const KEY = new Uint8Array(32).fill(7)
/** The metrics of memberlist. Its timers and samples are histograms here. */
const MEMBERLIST = {
  'memberlist.tcp.accept': 'counter',
  'memberlist.tcp.connect': 'counter',
  'memberlist.tcp.sent': 'counter',
  'memberlist.udp.sent': 'counter',
  'memberlist.udp.received': 'counter',
  'memberlist.node.instances': 'gauge',
  'memberlist.size.local': 'gauge',
  'memberlist.size.remote': 'histogram',
  'memberlist.probeNode': 'histogram',
  'memberlist.gossip': 'histogram',
  'memberlist.pushPullNode': 'histogram',
  'memberlist.degraded.probe': 'counter',
  'memberlist.degraded.timeout': 'counter',
  'memberlist.health.score': 'gauge',
  'memberlist.msg.alive': 'counter',
  'memberlist.msg.suspect': 'counter',
  'memberlist.msg.dead': 'counter',
  'memberlist.queue.broadcasts': 'histogram',
} as const
type Name = keyof typeof MEMBERLIST

function reportOf(value: unknown): Report {
  const isReport = (given: unknown): given is Report =>
    typeof given === 'object' && given !== null && 'counters' in given && 'histograms' in given
  if (!isReport(value)) throw new TypeError('no report')
  return value
}

function metricsNow(world: World, node: SimulatedNode): Metric[] {
  const gossip = node.command({ type: 'metrics' })
  const detector = node.askDetector({ type: 'metrics' })
  world.run(10)
  const [ofGossip, ofDetector] = [gossip, detector].map(({ outcome }) =>
    reportOf(outcome?.ok ? outcome.value : undefined),
  )
  return metricsOf(
    new Map([
      ['gossip', ofGossip],
      ['detector', ofDetector],
    ]),
  )
}

/**
 * One number for each metric, summed over both actors: the count, the number of samples, or the
 * value of a gauge. Undefined if it is missing.
 */
function numbers(world: World, node: SimulatedNode): (name: Name, state?: string) => number | undefined {
  const metrics = metricsNow(world, node)
  return (name, state) => {
    const metric = metrics.find((one) => one.name === name)
    if (metric === undefined) return undefined
    if (metric.type === 'histogram') return metric.values.reduce((sum, { count }) => sum + count, 0)
    const values = metric.values.filter(({ labels }) => state === undefined || labels.node_state === state)
    return values.reduce((sum, { value }) => sum + value, 0)
  }
}

const options = { encryptionKeys: [KEY], label: LABEL, reconnectInterval: 0 }

test("has exactly memberlist's metrics, each with a line of help", () => {
  const world = new World({ seed: 3, options })
  const nodes = world.pool(5)
  world.run(40 * SECOND)
  const [first, ...others] = nodes
  // Two of five remain that do not receive each other's messages, so the suspicion is
  // never confirmed.
  for (const node of others.slice(1)) node.kill()
  world.split([first], [others[0]])
  world.run(60 * SECOND)
  const metrics = metricsNow(world, first).filter(({ name }) => name.startsWith('memberlist.'))
  assert.deepEqual(Object.fromEntries(metrics.map(({ name, type }) => [name, type])), {
    ...MEMBERLIST,
  })
  for (const { name, help } of metrics) assert.ok(help !== '' && help === helpOf(name), name)
  const states = metrics.find(({ name }) => name === 'memberlist.node.instances')
  assert.deepEqual(
    states?.values.map(({ labels }) => labels.node_state),
    ['alive', 'suspect', 'dead', 'left'],
  )
})

test('counts each member once by its status', () => {
  const world = new World({ seed: 2, options })
  const [first, second, third] = world.pool(5)
  world.run(5 * SECOND)
  second.command({ type: 'leave' })
  third.kill()
  world.run(60 * SECOND)
  const byStatus = metricsNow(world, first).find(({ name }) => name === 'folkmoot.members.by_status')
  assert.ok(byStatus?.type === 'gauge')
  assert.deepEqual(Object.fromEntries(byStatus.values.map(({ labels, value }) => [labels.status, value])), {
    alive: 3,
    leaving: 0,
    left: 1,
    failed: 1,
  })
})

test('counts connections, bytes and state sizes of a join on both sides', () => {
  const world = new World({ seed: 1, options })
  const [one, two] = world.start(2)
  world.run(SECOND)
  const alone = numbers(world, one)
  assert.deepEqual([alone('memberlist.msg.alive'), alone('memberlist.node.instances', 'alive')], [1, 1])
  assert.equal(alone('memberlist.tcp.accept'), undefined)
  world.join(two, one)
  world.run(50)
  const [accepted, dialled] = [numbers(world, one), numbers(world, two)]
  // Each member also watches the other one, with the same number of connections.
  const watching = dialled('memberlist.tcp.accept') ?? 0
  assert.deepEqual(
    [
      accepted('memberlist.tcp.accept'),
      accepted('memberlist.tcp.connect'),
      accepted('memberlist.pushPullNode'),
    ],
    [1 + watching, undefined, undefined],
  )
  assert.deepEqual([dialled('memberlist.tcp.connect'), dialled('memberlist.pushPullNode')], [1, 1])
  for (const numbersOf of [accepted, dialled]) {
    const [sent = 0, size = 0] = [numbersOf('memberlist.tcp.sent'), numbersOf('memberlist.size.local')]
    // A state of one member is compressed. Header, version, nonce and tag take five bytes more,
    // and there is no label.
    assert.ok(size > 40 && sent > 40 && sent < size + 60, `${sent} sent, a state of ${size}`)
    assert.equal(numbersOf('memberlist.size.remote'), 1 + watching)
    assert.equal(numbersOf('memberlist.msg.alive'), 2)
    assert.equal(numbersOf('memberlist.node.instances', 'alive'), 2)
  }
})

test('counts a refused connection as a tried push/pull only', () => {
  const world = new World({ seed: 1, options })
  const [one, two] = world.start(2)
  two.kill()
  world.join(one, two)
  world.run(30 * SECOND)
  const after = numbers(world, one)
  assert.equal(after('memberlist.tcp.connect'), undefined)
  assert.equal(after('memberlist.pushPullNode'), 1)
})

// This is what memberlist does.
test('counts the label of packets in received bytes, not in sent ones', () => {
  const sentAndReceived = (label: string) => {
    const world = new World({ seed: 1, options: { ...options, label } })
    const [one, two] = world.pool(2)
    world.run(20 * SECOND)
    const packets = world.network.counters.get('sent')
    return {
      packets,
      sent:
        (numbers(world, one)('memberlist.udp.sent') ?? 0) + (numbers(world, two)('memberlist.udp.sent') ?? 0),
      received:
        (numbers(world, one)('memberlist.udp.received') ?? 0) +
        (numbers(world, two)('memberlist.udp.received') ?? 0),
    }
  }
  const { packets, sent, received } = sentAndReceived(LABEL)
  assert.ok(packets > 20)
  assert.equal(received - sent, packets * (2 + LABEL.length))
})

test('samples each probe and gossip tick, and queue lengths every 30 s', () => {
  const world = new World({ seed: 2, options })
  const [one] = world.pool(3)
  world.run(29 * SECOND)
  const early = numbers(world, one)
  assert.equal(early('memberlist.queue.broadcasts'), undefined)
  const probes = early('memberlist.probeNode') ?? 0
  assert.ok(probes >= 26 && probes <= 29, `${probes} probes in 29 s`)
  const ticks = early('memberlist.gossip') ?? 0
  assert.ok(ticks > 0 && ticks < 145, `${ticks} ticks: only while there is something to tell`)
  world.run(70 * SECOND)
  assert.equal(numbers(world, one)('memberlist.queue.broadcasts'), 3)
})

test('counts suspicion, health and death of a member that falls silent', () => {
  const world = new World({ seed: 4, options })
  const [one, two, three] = world.pool(3)
  world.run(20 * SECOND)
  const before = numbers(world, one)
  assert.deepEqual(
    (['memberlist.msg.suspect', 'memberlist.msg.dead', 'memberlist.degraded.probe'] as const).map((name) =>
      before(name),
    ),
    [undefined, undefined, undefined],
  )
  assert.equal(before('memberlist.health.score'), 0)
  world.split([one, two], [three])
  for (let i = 0; i < 100 && numbers(world, one)('memberlist.msg.suspect') === undefined; i++) world.run(100)
  assert.equal(numbers(world, one)('memberlist.node.instances', 'suspect'), 1)
  world.run(10 * SECOND)
  const after = numbers(world, one)
  assert.deepEqual([after('memberlist.msg.suspect'), after('memberlist.msg.dead')], [1, 1])
  assert.equal(after('memberlist.node.instances', 'dead'), 1)
  two.command({ type: 'leave' })
  world.run(20 * SECOND)
  const gone = numbers(world, one)
  assert.equal(gone('memberlist.msg.dead'), 2)
  assert.equal(gone('memberlist.node.instances', 'left'), 1)
})

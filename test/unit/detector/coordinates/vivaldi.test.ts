/**
 * Network coordinates. The tests are those of Serf's package `coordinate`, with recordings of its
 * results, which must be the same to the last bit.
 */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Vivaldi } from '../../../../src/detector/coordinates/vivaldi.ts'
import {
  applyForce,
  areCompatible,
  type Coordinate,
  DimensionMismatch,
  difference,
  distance,
  isValid,
  magnitude,
  originOf,
  rawDistance,
  secondsOf,
  sum,
  unitVectorAt,
  VIVALDI,
} from '../../../../src/util/coordinate.ts'
import { readCoordinate, writeCoordinate } from '../../../../src/wire/messages/coordinate.ts'
import { checkout } from '../../../support/checkout.ts'
import fc from '../../../support/fast-check.ts'
import { fromHex, serfVectors, toHex } from '../../../support/vectors.ts'

const SECOND = 1_000_000_000
const MILLISECOND = 1_000_000

const in3d = { ...VIVALDI, dimensions: 3 }
/** A random function that must not be called. */
const never = () => assert.fail('chance was asked for')

function at(vector: number[], { height = VIVALDI.minHeight, adjustment = 0, error = 1.5 } = {}): Coordinate {
  return { vector, error, adjustment, height }
}

function near(actual: number, expected: number): void {
  assert.ok(Math.abs(actual - expected) < 1e-6, `${actual} is not ${expected}`)
}

function allNear(actual: readonly number[], expected: readonly number[]): void {
  assert.equal(actual.length, expected.length)
  for (const [axis, component] of actual.entries()) near(component, expected[axis])
}

// The client

test('starts at the origin, with one dimension or more', () => {
  assert.throws(() => new Vivaldi(never, { ...VIVALDI, dimensions: 0 }), /dimensionality/)
  const client = new Vivaldi(never, { ...VIVALDI, dimensions: 7 })
  assert.deepEqual(client.own, originOf({ ...VIVALDI, dimensions: 7 }))
  assert.deepEqual(client.own.vector, [0, 0, 0, 0, 0, 0, 0])
})

test('moves away from a peer with a longer round trip than estimated', () => {
  const client = new Vivaldi(never, in3d)
  assert.equal(client.observe('peer', at([0, 0, 0.001]), 2 * MILLISECOND), undefined)
  assert.ok(client.own.vector[2] < 0)
  assert.equal(
    client.set({ ...client.own, vector: [client.own.vector[0], client.own.vector[1], 99] }),
    undefined,
  )
  assert.equal(client.own.vector[2], 99)
})

test('rejects impossible round trips', () => {
  const client = new Vivaldi(never, in3d)
  const other = at([0, 0, 0.001])
  const before = client.distanceTo(other)
  for (const roundTrip of [2 ** 63, -35 * SECOND, 11 * SECOND, Number.NaN]) {
    assert.equal(client.observe('peer', other, roundTrip), 'round-trip')
    assert.equal(client.distanceTo(other), before)
  }
  assert.equal(client.filters, 0, 'the latency filter is not fed')
  assert.equal(client.observe('peer', other, 0), undefined)
})

test('returns distances in nanoseconds', () => {
  const client = new Vivaldi(never, { ...in3d, minHeight: 0 })
  assert.equal(client.distanceTo(at([0, 0, 12.345], { height: 0 })), 12_345_000_000)
})

test('uses the median of the last three round trips of a peer', () => {
  const client = new Vivaldi(never, in3d)
  const alice = [0.201, 0.2, 0.207, 1.9, 0.203, 0.199, 0.211].map((rtt) => client.latencyFilter('alice', rtt))
  assert.deepEqual(alice, [0.201, 0.201, 0.201, 0.207, 0.207, 0.203, 0.203])
  assert.deepEqual([client.latencyFilter('bob', 0.31), client.latencyFilter('bob', 0.31)], [0.31, 0.31])
  client.forget('alice')
  assert.equal(client.latencyFilter('alice', 0.888), 0.888)
  assert.equal(client.filters, 2)
})

test('replaces its coordinate when it has become unusable', () => {
  const client = new Vivaldi(() => 0.25, in3d)
  const poison = at([Number.NaN, 0, 0])
  assert.equal(client.observe('peer', poison, 250 * MILLISECOND), 'invalid')
  assert.equal(client.set(poison), 'invalid')
  assert.equal(client.observe('peer', at([0, 0]), 250 * MILLISECOND), 'dimensions')
  assert.equal(client.set(at([0, 0])), 'dimensions')
  assert.ok(isValid(client.own))
  // This coordinate is valid for Serf, but the next distance is infinite.
  assert.equal(client.set(at([1e308, 1e308, 0])), undefined)
  assert.equal(client.observe('peer', at([0, 0, 0.001]), 250 * MILLISECOND), undefined)
  assert.ok(isValid(client.own))
  assert.deepEqual(client.own, originOf(in3d))
  assert.equal(client.resets, 1)
})

// The coordinate

test('gives a new coordinate 8 dimensions', () => {
  assert.equal(originOf(VIVALDI).vector.length, 8)
})

test('never changes a coordinate in place', () => {
  const client = new Vivaldi(never, in3d)
  const before = client.own
  const kept = structuredClone(before)
  client.observe('peer', at([0, 0, 0.001]), 2 * MILLISECOND)
  assert.deepEqual(before, kept)
  assert.notDeepEqual(client.own, kept)
})

test('finds NaN and infinity in coordinates', () => {
  for (const value of [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]) {
    for (const axis of [0, 1, 2]) {
      const vector = [0, 0, 0]
      vector[axis] = value
      assert.ok(!isValid(at(vector)))
      vector[axis] = 0
      assert.ok(isValid(at(vector)))
    }
    for (const field of ['error', 'adjustment', 'height']) {
      assert.ok(!isValid({ ...at([0, 0, 0]), [field]: value }))
      assert.ok(isValid({ ...at([0, 0, 0]), [field]: 0 }))
    }
  }
})

test('accepts only coordinates with the same dimensions', () => {
  const [one, other, flat] = [at([0, 0, 0]), at([1, 2, 3]), at([0, 0])]
  assert.ok(areCompatible(one, other) && areCompatible(other, one) && areCompatible(flat, flat))
  assert.ok(!areCompatible(one, flat) && !areCompatible(flat, one))
})

test('pushes a coordinate away, or pulls it closer', () => {
  const start = at([0, 0, 0], { height: 0 })
  const one = applyForce(start, at([0, 0, 2.9], { height: 0 }), 5.3, 0, never)
  allNear(one.vector, [0, 0, -5.3])
  allNear(applyForce(one, at([3.4, 0, -5.3], { height: 0 }), 2, 0, never).vector, [-2, 0, -5.3])
  const draws = [0.1, 0.9, 0.3]
  const anywhere = applyForce(start, start, 1, 0, () => draws.shift() ?? assert.fail())
  near(magnitude(anywhere.vector), 1)
  const h = 1e-5
  const high = applyForce(at([0, 0, 0]), at([0, 0, 2.9], { height: 0 }), 5.3, h, never)
  allNear(high.vector, [0, 0, -5.3])
  near(high.height, h + (5.3 * h) / 2.9)
  const low = applyForce(at([0, 0, 0]), at([0, 0, 2.9], { height: 0 }), -5.3, h, never)
  allNear(low.vector, [0, 0, 5.3])
  near(low.height, h)
  assert.throws(() => applyForce(at([0, 0, 0]), at([0, 0]), 1, h, never), DimensionMismatch)
})

const [HERE, THERE] = [
  [-0.5, 1.3, 2.4],
  [1.2, -2.3, 3.4],
]

test('adds heights and adjustments to the distance', () => {
  const flat = { height: 0 }
  const seconds = (one: Coordinate, other: Coordinate) => distance(one, other) / SECOND
  near(seconds(at(HERE, flat), at(HERE, flat)), 0)
  near(seconds(at(HERE, flat), at(THERE, flat)), 4.104875150354758)
  near(seconds(at(THERE, flat), at(HERE, flat)), 4.104875150354758)
  near(seconds(at(HERE, { height: 0, adjustment: -1e6 }), at(THERE, flat)), 4.104875150354758)
  near(
    seconds(at(HERE, { height: 0, adjustment: 0.1 }), at(THERE, { height: 0, adjustment: 0.2 })),
    4.404875150354758,
  )
  near(seconds(at(HERE, { height: 0.7 }), at(THERE, { height: 0.1 })), 4.904875150354758)
  assert.throws(() => distance(at(HERE), at([0, 0])), DimensionMismatch)
})

test("computes the distance as Serf's documentation describes it", () => {
  const one = at(HERE, { height: 0.01, adjustment: 0.002 })
  const other = at(THERE, { height: 0.02, adjustment: -0.001 })
  let squares = 0
  for (const [axis, component] of HERE.entries()) squares += (component - THERE[axis]) ** 2
  const rtt = Math.sqrt(squares) + one.height + other.height
  const adjusted = rtt + one.adjustment + other.adjustment
  assert.equal(distance(one, other), Math.trunc((adjusted > 0 ? adjusted : rtt) * SECOND))
})

test('leaves adjustments out of the raw distance', () => {
  near(rawDistance(at(HERE, { height: 0 }), at(HERE, { height: 0 })), 0)
  near(
    rawDistance(at(HERE, { height: 0, adjustment: 1e6 }), at(THERE, { height: 0, adjustment: 1e6 })),
    4.104875150354758,
  )
  near(rawDistance(at(HERE, { height: 0.7 }), at(THERE, { height: 0.1 })), 4.904875150354758)
})

test('adds vectors', () => {
  assert.deepEqual(sum([1, -3, 3], [-4, 5, 6]), [-3, 2, 9])
  assert.deepEqual(sum([1, -3, 3], [0, 0, 0]), [1, -3, 3])
})

test('subtracts vectors', () => {
  assert.deepEqual(difference([1, -3, 3], [-4, 5, 6]), [5, -8, -3])
  assert.deepEqual(difference([1, -3, 3], [0, 0, 0]), [1, -3, 3])
})

test('computes the length of a vector', () => {
  assert.equal(magnitude([0, 0, 0]), 0)
  assert.equal(magnitude([1, -2, 3]), 3.7416573867739413)
})

test('returns the direction between two points, or a random one', () => {
  const to = unitVectorAt([1, 2, 3], [0.5, 0.6, 0.7], never)
  allNear(to.unit, [0.18257418583505536, 0.511207720338155, 0.8398412548412546])
  near(magnitude(to.unit), 1)
  near(to.length, magnitude(difference([1, 2, 3], [0.5, 0.6, 0.7])))
  const draws = [0.2, 0.7, 0.9]
  const any = unitVectorAt([1, 2, 3], [1, 2, 3], () => draws.shift() ?? assert.fail())
  near(magnitude(any.unit), 1)
  assert.equal(any.length, 0)
  assert.deepEqual(
    unitVectorAt([1, 2], [1, 2], () => 0.5),
    { unit: [1, 0], length: 0 },
    'chance that drew nothing',
  )
})

// The recordings

interface Wired {
  Vec: number[]
  Error: number
  Adjustment: number
  Height: number
}

interface Step {
  node: string
  other: Wired
  rttNs: number
  result?: Wired
  error?: string
  distanceToOtherNs: number
}

const unwired = (wired: Wired): Coordinate => ({
  vector: wired.Vec,
  error: wired.Error,
  adjustment: wired.Adjustment,
  height: wired.Height,
})

for (const dimensions of [3, 8]) {
  test(`repeats a recorded sequence of Serf in ${dimensions} dimensions`, () => {
    const recorded = serfVectors.find(({ name }) => name === `coordinate-update-sequence-${dimensions}d`)
    const steps: Step[] = JSON.parse(JSON.stringify(recorded?.decoded.steps))
    const client = new Vivaldi(never, { ...VIVALDI, dimensions })
    for (const { node, other, rttNs, result, error, distanceToOtherNs } of steps) {
      const before = client.own
      const refusal = client.observe(node, unwired(other), rttNs)
      assert.equal(refusal !== undefined, error === 'rejected')
      assert.deepEqual(client.own, result === undefined ? before : unwired(result))
      assert.equal(client.distanceTo(unwired(other)), distanceToOtherNs)
    }
    assert.ok(steps.some(({ error }) => error === 'rejected'))
    assert.equal(toHex(writeCoordinate(client.own)), recorded?.hex)
  })
}

for (const name of ['coordinate-initial', 'coordinate-after-observations']) {
  test(`reads and writes the recording ${name}`, () => {
    const recorded = serfVectors.find((vector) => vector.name === name)
    const payload = fromHex(recorded?.hex ?? '')
    const wired: { coordinate: Wired } = JSON.parse(JSON.stringify(recorded?.decoded))
    const read = readCoordinate(payload, 8)
    assert.deepEqual(read, unwired(wired.coordinate))
    if (typeof read !== 'string') assert.equal(toHex(writeCoordinate(read)), recorded?.hex)
    assert.equal(payload.length, 130)
  })
}

interface Scenario {
  dimensionality: number
  nodes: number
  cycles: number
  finalCoordinates: Wired[]
  errorAvg: number
  errorMax: number
  driftBaseline: number
  driftAfter: number
  unitDrawsFloat64LEBase64: string
  unitDrawCount: number
  truthUpperTriangleNs: number[]
}

const recording: { picksBase64: Record<string, string>; scenarios: Record<string, Scenario> } = JSON.parse(
  readFileSync(join(checkout, 'test/support/vectors/serf-coordinate-sim.json'), 'utf8'),
)

/** The true round trips, in whole nanoseconds. */
type Truth = (i: number, j: number) => number

function truthOf(name: string, { nodes, truthUpperTriangleNs = [] }: Scenario): Truth {
  const ms = (value: number) => Math.trunc(value * MILLISECOND)
  const pair = (i: number, j: number) => (i * (2 * nodes - i - 1)) / 2 + j - i - 1
  const truths: Record<string, Truth> = {
    line: (i, j) => ms(10 * Math.abs(i - j)),
    grid: (i, j) => ms(10 * Math.hypot((i % 5) - (j % 5), Math.floor(i / 5) - Math.floor(j / 5))),
    split: (i, j) => ms(i <= nodes >> 1 === j <= nodes >> 1 ? 1 : 11),
    height: (i, j) => {
      if (i === 0 || j === 0) return ms(200)
      const [a, b] = [(2 * Math.PI * i) / nodes, (2 * Math.PI * j) / nodes]
      return ms(100 * Math.hypot(Math.cos(b) - Math.cos(a), Math.sin(b) - Math.sin(a)))
    },
    drift: (i, j) => Math.trunc((i % 2 === 0 && j % 2 === 0 ? Math.SQRT2 : 1) * 500 * MILLISECOND),
    random: (i, j) => truthUpperTriangleNs[pair(Math.min(i, j), Math.max(i, j))],
  }
  return truths[name]
}

function run(clients: Vivaldi[], truth: Truth, picks: Uint8Array): void {
  for (const [index, j] of picks.entries()) {
    const i = index % clients.length
    if (j === i) continue
    assert.equal(clients[i].observe(`node_${j}`, clients[j].own, truth(i, j)), undefined)
  }
}

function errors(clients: Vivaldi[], truth: Truth): { average: number; greatest: number } {
  const all: number[] = []
  for (let i = 0; i < clients.length; i++) {
    for (let j = i + 1; j < clients.length; j++) {
      const estimate = secondsOf(clients[i].distanceTo(clients[j].own))
      const actual = secondsOf(truth(i, j))
      all.push(Math.abs(estimate - actual) / actual)
    }
  }
  return { average: all.reduce((total, error) => total + error, 0) / all.length, greatest: Math.max(...all) }
}

/** The distance between the origin and the middle of all clients. */
function drift(clients: Vivaldi[]): number {
  const middle = [0, 1].map((axis) => {
    const positions = clients.map(({ own }) => own.vector[axis])
    return (Math.min(...positions) + Math.max(...positions)) / 2
  })
  return magnitude(middle)
}

interface Outcome {
  clients: Vivaldi[]
  average: number
  greatest: number
}

/** Repeats a recorded simulation with the same random numbers, and compares the results. */
function replay(name: string): Outcome {
  const scenario = recording.scenarios[name]
  const { nodes, dimensionality: dimensions, cycles, finalCoordinates, driftBaseline, driftAfter } = scenario
  const bytes = Buffer.from(scenario.unitDrawsFloat64LEBase64, 'base64')
  let drawn = 0
  const draw = () => bytes.readDoubleLE(8 * drawn++)
  const clients = Array.from({ length: nodes }, () => new Vivaldi(draw, { ...VIVALDI, dimensions }))
  const truth = truthOf(name, scenario)
  const picks = Buffer.from(recording.picksBase64[`nodes${nodes}`], 'base64')
  if (name === 'drift') {
    const starts = [
      [0, 0],
      [0, 0.5],
      [0.5, 0.5],
      [0.5, 0.5],
    ]
    for (const [i, client] of clients.entries()) client.set({ ...client.own, vector: starts[i] })
    run(clients, truth, picks.subarray(0, 4_000))
    assert.equal(drift(clients), driftBaseline)
  }
  run(clients, truth, picks.subarray(0, nodes * cycles))
  assert.equal(drawn, scenario.unitDrawCount)
  assert.deepEqual(
    clients.map(({ own }) => own),
    finalCoordinates.map(unwired),
  )
  const { average, greatest } = errors(clients, truth)
  if (name === 'drift') assert.equal(drift(clients), driftAfter)
  else {
    assert.equal(average, scenario.errorAvg)
    assert.equal(greatest, scenario.errorMax)
  }
  return { clients, average, greatest }
}

test('repeats the simulated line of Serf within its limits', () => {
  const { average, greatest } = replay('line')
  assert.ok(average <= 0.0031 && greatest <= 0.013)
})

test('repeats the simulated grid of Serf within its limits', () => {
  const { average, greatest } = replay('grid')
  assert.ok(average <= 0.0016 && greatest <= 0.023)
})

test('repeats the simulated split of Serf within its limits', () => {
  const { average, greatest } = replay('split')
  assert.ok(average <= 0.00006 && greatest <= 0.00048)
})

test('repeats the simulated heights of Serf within their limits', () => {
  const { clients, average, greatest } = replay('height')
  const [first, ...others] = clients.map(({ own }) => own.height)
  assert.ok(first >= 0.097 && others.every((height) => height <= 0.003))
  assert.ok(average <= 0.0028 && greatest <= 0.064)
})

test('repeats the simulated drift of Serf within its limits', () => {
  replay('drift')
  const { driftAfter, driftBaseline } = recording.scenarios.drift
  assert.ok(driftAfter <= 0.8 * driftBaseline)
})

test('repeats the simulated random network of Serf within its limits', () => {
  const { average, greatest } = replay('random')
  assert.ok(average <= 0.075 && greatest <= 0.33)
})

// The codec

const number = fc.double({ noDefaultInfinity: false })

test('refuses a coordinate with an unusable number', () => {
  for (const bad of [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, 1e308, -1e308, 1e7]) {
    for (let axis = 0; axis < 8; axis++) {
      const vector = new Array(8).fill(0.01)
      vector[axis] = bad
      assert.equal(readCoordinate(writeCoordinate(at(vector)), 8), 'range')
    }
    for (const field of ['error', 'adjustment', 'height']) {
      const payload = writeCoordinate({ ...at(new Array(8).fill(0.01)), [field]: bad })
      assert.equal(readCoordinate(payload, 8), 'range')
    }
  }
  assert.equal(readCoordinate(writeCoordinate(at(new Array(8).fill(0), { height: -1 })), 8), 'range')
  assert.equal(readCoordinate(writeCoordinate(at(new Array(8).fill(0), { error: -1 })), 8), 'range')
})

test('refuses other versions, other dimensions and cut payloads', () => {
  const payload = writeCoordinate(originOf(VIVALDI))
  assert.equal(readCoordinate(Uint8Array.from([2, ...payload.slice(1)]), 8), 'version')
  for (const dimensions of [0, 1, 7, 9, 100]) {
    assert.equal(readCoordinate(writeCoordinate(at(new Array(dimensions).fill(0))), 8), 'dimensions')
  }
  assert.equal(readCoordinate(Uint8Array.of(1, 0x80), 8), 'dimensions', 'no vector at all')
  assert.equal(
    readCoordinate(Uint8Array.of(1, 0x81, 0xa3, 0x56, 0x65, 0x63, 0xdd, 255, 255, 255, 255), 8),
    'dimensions',
  )
  for (let length = 1; length < payload.length; length++) {
    assert.equal(readCoordinate(payload.subarray(0, length), 8), 'malformed')
  }
})

test('keeps only coordinates that a peer would accept', () => {
  const rttNs = fc.integer({ min: -1, max: 11 * SECOND })
  const any = fc.record({
    vector: fc.array(number, { minLength: 8, maxLength: 8 }),
    error: number,
    adjustment: number,
    height: number,
  })
  const sane = fc.record({
    vector: fc.array(fc.double({ min: -1e6, max: 1e6, noNaN: true }), { minLength: 8, maxLength: 8 }),
    error: fc.double({ min: 0, max: 1e6, noNaN: true }),
    adjustment: fc.double({ min: -1e6, max: 1e6, noNaN: true }),
    height: fc.double({ min: 0, max: 1e6, noNaN: true }),
  })
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.oneof(any, sane), rttNs)), (heard) => {
      const client = new Vivaldi(() => 0.25)
      for (const [coordinate, roundTrip] of heard) {
        const read = readCoordinate(writeCoordinate(coordinate), 8)
        if (typeof read === 'string') continue
        assert.ok(isValid(read))
        client.observe('peer', read, roundTrip)
        assert.deepEqual(readCoordinate(writeCoordinate(client.own), 8), client.own, 'a peer would take ours')
        assert.ok(Number.isFinite(client.distanceTo(read)))
      }
    }),
    { examples: [[thrownOut()]] },
  )
})

/**
 * A case that a random run has found: a peer of great height at the same position, then many that
 * push in the same direction.
 */
function thrownOut(): [Coordinate, number][] {
  const standing = (height: number, error = 0) => at(new Array<number>(8).fill(0), { height, error })
  const pushes = Array.from({ length: 60 }, (_, i): [Coordinate, number] => [
    standing(i % 2 === 0 ? 1e6 : 0),
    0,
  ])
  return [[standing(572_617), 0], [standing(0), 9_781_056_693], [standing(0, 1e6), 0], ...pushes]
}

test('reads any payload without throwing', () => {
  fc.assert(fc.property(fc.uint8Array({ minLength: 1 }), (payload) => void readCoordinate(payload, 8)))
})

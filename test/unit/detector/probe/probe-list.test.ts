/** The probe list: the choice of relays, and names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProbeList } from '../../../../src/detector/probe/probe-list.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { utf8 } from '../../../support/text.ts'

function ringOf(count: number, seed = 1): ProbeList {
  const ring = new ProbeList(new SeededRandom(seed))
  for (let row = 1; row <= count; row++) {
    ring.apply({
      row,
      instance: 1,
      incarnation: 1,
      port: 7946,
      state: 'alive',
      protocolMax: 5,
      address: Uint8Array.of(10, 0, 0, row),
      name: utf8(`p${row}`),
    })
  }
  return ring
}

test('always finds the only possible relay', () => {
  const ring = ringOf(2)
  for (let i = 0; i < 100_000; i++) {
    const relays = ring.randomAlive(3, 1)
    assert.equal(relays.length, 1)
    assert.equal(relays[0].row, 2)
  }
})

test('chooses all relays equally often', () => {
  const ring = ringOf(20)
  const counts = new Map<number, number>()
  const draws = 20_000
  for (let i = 0; i < draws; i++) {
    const rows = ring.randomAlive(3, 7).map(({ row }) => row)
    assert.equal(new Set(rows).size, 3)
    assert.ok(!rows.includes(7))
    for (const row of rows) counts.set(row, (counts.get(row) ?? 0) + 1)
  }
  const expected = (3 * draws) / 19
  for (const count of counts.values())
    assert.ok(Math.abs(count - expected) < expected * 0.1, `${count} of ${expected}`)
})

test('keeps names that are not UTF-8', () => {
  const ring = new ProbeList(new SeededRandom(1))
  const name = Uint8Array.of(0, 255, 128, 0xc3, 0x28)
  const address = Uint8Array.of(10, 0, 0, 1)
  ring.apply({
    row: 3,
    instance: 1,
    incarnation: 1,
    port: 1,
    state: 'alive',
    protocolMax: 5,
    address,
    name,
  })
  assert.deepEqual(ring.next()?.name, name)
})

test('tells the members of a row apart across the wrap of their instances', () => {
  const list = ringOf(0)
  const peer = { row: 1, incarnation: 1, port: 7946, state: 'alive', protocolMax: 5 } as const
  for (const instance of [2 ** 32 - 1, 0, 2 ** 32 - 1])
    list.apply({ ...peer, instance, address: Uint8Array.of(127, 0, 0, 2), name: utf8(`p${instance}`) })
  assert.deepEqual([list.isCurrent(1, 0), list.isCurrent(1, 2 ** 32 - 1)], [true, false])
})

test('probes a preferred peer next, and all pending ones after it', () => {
  for (const index of [0, 4]) {
    const ring = ringOf(6)
    ring.next()
    ring.next()
    const row = ring.order[index]
    const expected = [row, ...ring.order.slice(2).filter((other) => other !== row)]
    ring.prefer(row, 1)
    assert.deepEqual(
      expected.map(() => ring.next()?.row),
      expected,
    )
  }
})

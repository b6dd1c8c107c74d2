import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Lanes } from '../../../../src/links/connection/lanes.ts'
import { SeededRandom } from '../../../../src/util/random.ts'

interface Lane {
  topic: string
  isIdle: boolean
}

function busyLanes(count: number) {
  const lanes = new Lanes<Lane>()
  const all = Array.from({ length: count }, (_, i) => lanes.add({ topic: `주제 ${i}`, isIdle: false }))
  const finish = (lane: Lane) => {
    lane.isIdle = true
    lanes.release(lane)
  }
  return { lanes, all, finish }
}

test('keeps 16 idle lanes, until they are dropped', () => {
  const { lanes, all, finish } = busyLanes(16)
  for (const lane of [...all, ...all]) finish(lane)
  assert.deepEqual([...lanes.values()], all)
  lanes.dropIdle()
  assert.equal(lanes.size, 0)
})

test('drops the idle lanes together, once they are three quarters', () => {
  const { lanes, all, finish } = busyLanes(100)
  for (const lane of all) lanes.release(lane)
  for (const lane of all.slice(0, 74)) finish(lane)
  assert.equal(lanes.size, 100)
  finish(all[74])
  assert.deepEqual([...lanes.values()], all.slice(75))
  finish(all[75])
  assert.equal(lanes.size, 25)
})

test('an iteration sees each lane once, although it causes drops', () => {
  const { lanes, all, finish } = busyLanes(200)
  for (const lane of lanes.values()) finish(lane)
  assert.ok(all.every(({ isIdle }) => isIdle))
  assert.ok(lanes.size <= 16)
})

test('never drops a busy lane, and keeps at most three idle lanes for each busy one', () => {
  const random = new SeededRandom(1)
  const lanes = new Lanes<Lane>()
  const busy: Lane[] = []
  for (let step = 0; step < 20_000; step++) {
    const startsPercent = step % 2_000 < 500 ? 80 : 35
    if (busy.length === 0 || random.below(100) < startsPercent) {
      const topic = `주제 ${random.below(1_000)}`
      const lane = lanes.get(topic) ?? lanes.add({ topic, isIdle: true })
      if (lane.isIdle) busy.push(lane)
      lane.isIdle = false
      continue
    }
    const [lane] = busy.splice(random.below(busy.length), 1)
    assert.equal(lanes.get(lane.topic), lane)
    lane.isIdle = true
    lanes.release(lane)
    assert.ok(lanes.size <= Math.max(16, 4 * busy.length), `step ${step}`)
  }
})

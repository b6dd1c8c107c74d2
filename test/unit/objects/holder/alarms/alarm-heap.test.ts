import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlarmHeap, type HeapItem } from '../../../../../src/objects/holder/alarms/alarm-heap.ts'
import fc from '../../../../support/fast-check.ts'

test('has the earliest alarm first, however alarms are set, moved and removed', () => {
  const change = fc.tuple(fc.nat(30), fc.option(fc.nat(50), { nil: undefined, freq: 4 }))
  const property = fc.property(fc.array(change, { maxLength: 200, size: 'max' }), (changes) => {
    const heap = new AlarmHeap<HeapItem>()
    const items: HeapItem[] = Array.from({ length: 31 }, () => ({ alarm: undefined, heapIndex: -1 }))
    for (const [index, alarm] of changes) {
      items[index].alarm = alarm
      if (alarm === undefined) heap.remove(items[index])
      else heap.place(items[index])
    }
    const taken: unknown[] = []
    for (let item = heap.earliest; item !== undefined; item = heap.earliest) {
      taken.push(item.alarm)
      heap.remove(item)
    }
    assert.deepEqual(
      taken,
      items.flatMap(({ alarm }) => alarm ?? []).sort((a, b) => a - b),
    )
    assert.ok(items.every(({ heapIndex }) => heapIndex === -1))
  })
  fc.assert(property)
})

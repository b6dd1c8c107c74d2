import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NONE, Slot, type SlotState, TOMBSTONE } from '../../../../src/objects/directory/slot.ts'

const KEPT = { name: 'kept', state: 's', reopens: 'no' } as const
const LIVE = { name: 'live', activation: 'object' } as const
const SENDING = { name: 'sending', content: KEPT } as const

const CASES: [path: SlotState<string>[], successors: string[]][] = [
  [[], ['live', 'tombstone', 'kept']],
  [[LIVE], ['none', 'tombstone', 'kept']],
  [[TOMBSTONE], ['none', 'live', 'sending']],
  [[KEPT], ['none', 'live', 'kept', 'sending']],
  [
    [KEPT, SENDING],
    ['none', 'tombstone', 'kept'],
  ],
]

for (const [path, successors] of CASES)
  test(`goes from ${path.at(-1)?.name ?? 'none'} only to ${successors.join(', ')}`, () => {
    for (const next of [NONE, LIVE, TOMBSTONE, KEPT, SENDING]) {
      const slot = new Slot<string>('key')
      for (const state of path) slot.transition(state)
      const before = slot.state
      if (successors.includes(next.name)) slot.transition(next)
      else assert.throws(() => slot.transition(next), /a slot cannot go from/)
      assert.equal(slot.state, successors.includes(next.name) ? next : before)
    }
  })

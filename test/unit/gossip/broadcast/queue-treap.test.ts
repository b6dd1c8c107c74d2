/**
 * The treap of the broadcast queue: it stays in order of age after any change, and each
 * change is fast.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { QueueTreap, type TreapItem } from '../../../../src/gossip/broadcast/queue-treap.ts'
import fc from '../../../support/fast-check.ts'

/** Counts how often its number is read, which measures the work of the treap. */
class Item implements TreapItem<Item> {
  static reads = 0
  readonly #number: number
  older: Item | undefined
  newer: Item | undefined

  constructor(number: number) {
    this.#number = number
  }

  get number(): number {
    Item.reads += 1
    return this.#number
  }
}

test('returns the newest and the oldest item after any additions and removals', () => {
  const step = fc.record({ number: fc.nat(40), end: fc.constantFrom('newest', 'oldest', 'any') })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const treap = new QueueTreap<Item>()
      const model = new Map<number, Item>()
      const take = (item: Item | undefined, number: number) => {
        if (item === undefined) return
        treap.remove(item)
        model.delete(number)
      }
      const check = () => {
        const numbers = [...model.keys()]
        assert.equal(treap.newest, model.get(Math.max(...numbers)))
        assert.equal(treap.oldest, model.get(Math.min(...numbers)))
      }
      for (const { number, end } of steps) {
        if (!model.has(number)) {
          const item = new Item(number)
          treap.add(item)
          model.set(number, item)
        } else if (end === 'any') take(model.get(number), number)
        else take(treap[end], treap[end]?.number ?? -1)
        check()
      }
      while (model.size > 0) {
        take(treap.newest, treap.newest?.number ?? -1)
        check()
      }
    }),
    { numRuns: 300 },
  )
})

test('reads under 300 of 100,000 items for an addition or a removal', () => {
  const treap = new QueueTreap<Item>()
  const items = Array.from({ length: 100_000 }, (_, number) => new Item(number))
  for (const item of items) treap.add(item)
  let most = 0
  const measured = (run: () => void) => {
    Item.reads = 0
    run()
    most = Math.max(most, Item.reads)
  }
  for (let i = 0; i < 2_000; i++) {
    // In the middle, at both ends, and everywhere.
    const item = items[[50_000, 0, 99_999, (i * 7_919) % 100_000][i % 4]]
    measured(() => treap.remove(item))
    measured(() => treap.add(item))
  }
  // A treap often has twice the depth of a balanced tree, and seldom three times. Each
  // level costs a few reads.
  assert.ok(most < 300, `${most} reads`)
})

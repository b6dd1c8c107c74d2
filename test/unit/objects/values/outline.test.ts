import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  fill,
  hasPath,
  missingPaths,
  outlineAfter,
  outlineOf,
  presumedOutline,
} from '../../../../src/objects/values/outline.ts'
import { partAt } from '../../../../src/objects/values/paths.ts'

function filled(state: object, met: object, initial: object) {
  const next = fill(state, outlineOf(met), outlineOf(initial), (path) => partAt(initial, path))
  return { state, next }
}

test('has the names of plain objects at any depth, and nothing of other values', () => {
  const value = { a: 1, 깊이: { b: null, c: {} }, list: [{ d: 1 }], map: new Map([['e', 1]]) }
  assert.deepEqual(outlineOf(value), { a: 0, 깊이: { b: 0, c: {} }, list: 0, map: 0 })
})

test('finds only own paths', () => {
  assert.ok(hasPath({ a: { b: 0 } }, ['a', 'b']))
  for (const path of [['b'], ['a', 'c'], ['a', 'b', 'c'], ['constructor']])
    assert.ok(!hasPath({ a: { b: 0 } }, path), `${path}`)
})

test('lists the missing properties, except those of an object that has become another value', () => {
  const before = { kept: 0, gone: { a: 0 }, inner: { b: 0, c: 0 }, changed: { d: 0 } } as const
  assert.deepEqual(
    [...missingPaths(before, { kept: 0, inner: { b: 0 }, changed: 0 })],
    [['gone'], ['inner', 'c']],
  )
})

test('records after a migration what from does not name, and forgets what the migration drops', () => {
  const met = { euros: 0, coupon: 0, perks: { old: 0, gift: 0 } } as const
  assert.deepEqual(outlineAfter(met, { euros: 0, perks: { old: 0 } }, { cents: 0, perks: {} }), {
    cents: 0,
    coupon: 0,
    perks: { gift: 0 },
  })
  assert.deepEqual(outlineAfter(met, 0, { items: 0 }), { items: 0 })
})

test('fills the new properties at any depth, and no deleted one', () => {
  const { state } = filled(
    { stats: {} },
    { coupon: 1, stats: { gift: 1 } },
    { coupon: 1, level: 2, stats: { gift: 1, wins: 3 } },
  )
  assert.deepEqual(state, { level: 2, stats: { wins: 3 } })
})

test('records the properties of a later release, except a nested one that the state has', () => {
  const later = { level: 1, round: { moves: 1, bonus: 1 } }
  const { next } = filled({ level: 1, round: { moves: 1 } }, later, { round: {} })
  assert.deepEqual(next, { level: 0, round: { bonus: 0 } })
})

test('presumes that a state without a record has met the whole of each property that it has', () => {
  assert.deepEqual(presumedOutline({ perks: {} }, { perks: { coupon: 0 }, level: 0 }), {
    perks: { coupon: 0 },
  })
})

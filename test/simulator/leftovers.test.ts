/** The check that actors return to zero can fail. It needs the test build, so this is no unit test. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Delivery } from '../../src/dispatch/delivery/delivery.ts'
import { MemoryBudget } from '../../src/links/memory-budget.ts'
import { HandlerLoad } from '../../src/links/receiving/call.ts'
import { Fifo } from '../../src/util/fifo.ts'
import { RowSet } from '../../src/util/row-set.ts'
import { findLeftovers } from '../support/actors/leftovers.ts'

const RULES = { limitMs: 10_000, ignored: new Set<string>() }

function leftoversOf(actor: object, advance: () => void = () => {}): string | undefined {
  return findLeftovers(new Map([['the actor', actor]]), advance, RULES)
}

test('finds a private queue that stays full', () => {
  const queue = new Fifo<string>()
  queue.push('forgotten')
  assert.match(leftoversOf({ queue }) ?? '', /Fifo\.#\w+ .*: 1\b/)
})

test('finds a private count that stays above zero', () => {
  const rows = new RowSet()
  rows.add(3)
  rows.add(5)
  assert.match(leftoversOf({ rows }) ?? '', /RowSet\.#\w+ .*: 2\b/)
})

test('finds a count of a base class, and one that other classes change', () => {
  const load = new HandlerLoad()
  load.count(1, 0)
  assert.match(leftoversOf({ load }) ?? '', /HandlerLoad\.runningHandlers .*: 1\b/)
  const memory = new MemoryBudget()
  memory.parts.bytes += 7
  assert.match(leftoversOf({ memory }) ?? '', /Account\.bytes \(in MemoryBudget\.parts\): 7\b/)
})

test('accepts work that is under way at every moment, if each field is zero once', () => {
  const queue = new Fifo<string>()
  const rows = new RowSet()
  queue.push('work')
  const handOver = () => {
    queue.clear()
    rows.add(1)
  }
  assert.equal(leftoversOf({ queue, rows }, handOver), undefined)
})

test('accepts lasting state', () => {
  const delivery = new Delivery(() => {})
  delivery.notice({ type: 'uncounted-loss' })
  assert.equal(leftoversOf(delivery), undefined)
})

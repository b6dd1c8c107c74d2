/**
 * The counts that are the same on every machine: bytes of messages, memory of a member, and
 * garbage of a packet.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { count } from '../../../bench/counts.ts'
import { checkout } from '../../support/checkout.ts'

const FILE = join(checkout, 'bench', 'counts.json')

const HOW_TO_UPDATE = 'if this is meant: node dist/bench/counts.js writes the file anew'
/**
 * V8's optimizations change the garbage by up to a tenth between runs. `counts.json` is from Node
 * 20; newer versions have other object layouts, which change it by up to a quarter.
 */
const GARBAGE_TOLERANCE = process.version.startsWith('v20.') ? 0.15 : 0.35
const MIN_GARBAGE_BYTES = 64

function tolerance(name: string, expected: number): number {
  return name.startsWith('allocated') ? Math.max(MIN_GARBAGE_BYTES, expected * GARBAGE_TOLERANCE) : 0
}

test('message sizes, memory and allocations match counts.json', () => {
  const baseline: Record<string, number> = JSON.parse(readFileSync(FILE, 'utf8'))
  const counted = count()
  assert.deepEqual(Object.keys(counted), Object.keys(baseline), HOW_TO_UPDATE)
  for (const [name, value] of Object.entries(counted)) {
    const expected = baseline[name]
    const difference = Math.abs(value - expected)
    assert.ok(
      difference <= tolerance(name, expected),
      `${name}: ${value} instead of ${expected}; ${HOW_TO_UPDATE}`,
    )
  }
})

/**
 * Random bytes for both codecs, with a fixed number of inputs and a fixed seed. No decoder may
 * throw or expand beyond its limit, a stream may arrive in any pieces, and both codecs must agree.
 * The heap may not grow. `SCALE=300` makes a hundred million decoder calls.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { SeededRandom } from '../../../src/util/random.ts'
import { Claim, readAlive } from '../../../src/wire/messages/claim.ts'
import { readUserEvent, UserEventCursor } from '../../../src/wire/messages/user-events.ts'
import { heldBytes } from '../../support/processes/process-cost.ts'
import { SEED, scaled } from '../../support/scale.ts'
import { CodecFuzz } from './codec.ts'

const WARM_UP_ROUNDS = 1_000
const MAX_HEAP_GROWTH_BYTES = 8 * 1024 * 1024

setFlagsFromString('--expose-gc')
const gc: () => void = runInNewContext('gc')

test('decodes random inputs without an exception, alike in both codecs', () => {
  const fuzz = new CodecFuzz(new SeededRandom(SEED))
  for (let i = 0; i < WARM_UP_ROUNDS; i++) fuzz.round(8)
  const before = heldBytes(gc)
  for (let i = 0; i < scaled(2_000); i++) fuzz.round(8)
  const growth = heldBytes(gc) - before
  assert.ok(growth < MAX_HEAP_GROWTH_BYTES, `the heap grew by ${growth} bytes`)
  const { tally, drops, kinds } = fuzz
  assert.ok(tally.total > 500_000, `${tally.total}`)
  for (const reason of ['compound', 'compress', 'crc', 'empty', 'depth', 'label', 'decrypt'])
    assert.ok(
      drops[`drop.${reason}`] > 0,
      `the inputs never reached drop.${reason}: ${JSON.stringify(drops)}`,
    )
  for (const kind of [
    'more',
    'push-pull',
    'ping',
    'ack',
    'user',
    'refused malformed',
    'refused compress',
    'refused decrypt',
  ])
    assert.ok((kinds.get(kind) ?? 0) > 0, `the inputs never reached ${kind}: ${[...kinds.keys()]}`)
})

test('refuses values that are nested 100,000 levels deep', () => {
  const deep = new Uint8Array(100_000).fill(0x91)
  assert.equal(readAlive(new Claim(), deep, 0, deep.length), false)
  const inMap = Uint8Array.of(0x81, 0xa1, 0x78, ...deep.subarray(0, 60_000))
  assert.equal(readUserEvent(new UserEventCursor(), inMap, 0, inMap.length), false)
})

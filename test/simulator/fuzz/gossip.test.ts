/**
 * A malicious peer that knows the protocol: random valid messages and some random bytes, sent to
 * one node with real actors. The invariants are checked after each message. `SCALE` adds
 * seeds, and up to ten times the messages for each.
 */
import { test } from 'node:test'
import { SEED, scaled } from '../../support/scale.ts'
import { LoneNode } from './lone-node.ts'

const SEEDS = scaled(12)
const STEPS = Math.min(scaled(400), 4_000)

for (let seed = SEED; seed < SEED + SEEDS; seed++) {
  test(`keeps all invariants after ${STEPS} random messages (seed ${seed})`, () => {
    const node = new LoneNode(seed)
    for (let i = 0; i < STEPS; i++) {
      try {
        node.step()
      } catch (error) {
        throw new Error(`after ${node.messages} messages, the last: ${node.steps.slice(-8).join('\n')}`, {
          cause: error,
        })
      }
    }
  })
}

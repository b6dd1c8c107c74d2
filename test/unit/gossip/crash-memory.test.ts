/** The saved keys, and the option from which they were changed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CrashMemory, newCrashMemory } from '../../../src/gossip/crash-memory.ts'
import { hashOfOption, isOptionNewer } from '../../../src/gossip/local/keys-option.ts'
import { MAX_KEYS } from '../../../src/wire/framing/keyring.ts'

const [FIRST, SECOND, ROTATED] = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte))

test('an option is newer if it has other keys than before, or another order', () => {
  const memory = new CrashMemory(newCrashMemory())
  const isNewer = (...option: Uint8Array[]) => isOptionNewer(option, memory.recall())
  memory.saveKeys([ROTATED], hashOfOption([FIRST, SECOND]))
  assert.equal(isNewer(FIRST, SECOND), false)
  assert.equal(isNewer(), false)
  assert.equal(isNewer(SECOND, FIRST), true)
  assert.equal(isNewer(FIRST), true)
  memory.saveKeys([ROTATED])
  assert.equal(isNewer(FIRST), false, 'the previous option is unknown')
})

test('a full keyring is saved whole, without the hash', () => {
  const memory = new CrashMemory(newCrashMemory())
  for (const count of [MAX_KEYS, MAX_KEYS - 1]) {
    const keys = Array.from({ length: count }, (_, i) => new Uint8Array(32).fill(i))
    memory.saveKeys(keys, hashOfOption([FIRST]))
    assert.deepEqual(memory.recall().keys, keys)
    assert.deepEqual(memory.recall().keysOption, count === MAX_KEYS ? undefined : hashOfOption([FIRST]))
  }
})

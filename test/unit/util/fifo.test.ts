import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Fifo } from '../../../src/util/fifo.ts'

test('Fifo does not keep an item that was taken', async () => {
  const fifo = new Fifo<object>()
  for (let i = 0; i < 10; i++) fifo.push({})
  const taken = new WeakRef(fifo.shift() ?? fifo)
  // A WeakRef keeps its target until the end of the turn.
  await nextTurn()
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  assert.equal(taken.deref(), undefined)
  assert.equal(fifo.length, 9)
})

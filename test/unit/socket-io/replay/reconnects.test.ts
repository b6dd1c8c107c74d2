import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Reconnects } from '../../../../src/socket-io/replay/reconnects.ts'
import { assertNoActiveTimer, virtualTime } from './scene.ts'

function scene() {
  const closed: string[] = []
  return {
    reconnects: new Reconnects(),
    closed,
    connection: (name: string) => ({ close: () => closed.push(name) }),
  }
}

test('closes each connection once, in rounds that are 30 s apart', async (t) => {
  const sim = await virtualTime(t)
  const { reconnects, closed, connection } = scene()
  const [ann, bob] = [connection('ann'), connection('bob')]
  reconnects.add([ann, ann])
  reconnects.add([bob])
  reconnects.add([bob])
  await sim.advance(29_999)
  assert.deepEqual(closed, ['ann'])
  await sim.advance(2)
  assert.deepEqual(closed, ['ann', 'bob'])
})

test('starts no pause after a round without connections', async (t) => {
  const sim = await virtualTime(t)
  const { reconnects, closed, connection } = scene()
  reconnects.add([])
  reconnects.add([connection('ann')])
  assert.deepEqual(closed, ['ann'])
  await sim.advance('31s')
  reconnects.add([connection('bob')])
  assert.deepEqual(closed, ['ann', 'bob'])
})

test('keeps no process alive, and forgets the pause and the waiting connections at a close', async () => {
  const { reconnects, closed, connection } = scene()
  await assertNoActiveTimer(() => reconnects.add([connection('ann')]))
  reconnects.add([connection('forgotten')])
  reconnects.clear()
  reconnects.add([connection('bob')])
  reconnects.clear()
  assert.deepEqual(closed, ['ann', 'bob'])
})

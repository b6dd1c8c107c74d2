/** `cluster.connection` in virtual time. `test/integration/cluster/membership/join.test.ts` tests it over sockets. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WaitingNotices } from '../../../src/dispatch/delivery/delivery.ts'
import type { Connection, ConnectionChange, NameConflict } from '../../../src/mail/notices.ts'
import { type SimulatedNode, World } from '../../support/simulated/simulator.ts'

const MINUTE = 60_000

function changes(node: SimulatedNode): string[] {
  return node.notices.flatMap((notice) =>
    notice.type === 'connection' ? [`${notice.previous} ${notice.connection}`] : [],
  )
}

test('reports each change between joining, joined and isolated once', () => {
  const world = new World({ seed: 6 })
  const early = world.startOne({ rejoin: { seeds: ['first.example.org'] } })
  world.run(MINUTE)
  assert.deepEqual(changes(early), ['isolated joining'])
  const first = world.startOne()
  world.names.set('first.example.org', [first.ip])
  world.runUntil(() => world.isOneView(), MINUTE)
  world.run(1_000)
  assert.deepEqual(changes(early), ['isolated joining', 'joining joined'])
  assert.deepEqual(changes(first), ['isolated joined'])
  first.kill()
  world.run(2 * MINUTE)
  assert.deepEqual(changes(early).slice(2), ['joined isolated'])
  world.names.set('first.example.org', [world.startOne().ip])
  world.run(2 * MINUTE)
  assert.deepEqual(changes(early).slice(3), ['isolated joined'])
})

test('reports no isolation after a leave', () => {
  const world = new World({ seed: 7 })
  const [one, two] = world.pool(2)
  world.runUntil(() => world.isOneView(), MINUTE)
  two.command({ type: 'leave' })
  world.run(MINUTE)
  assert.deepEqual(changes(two), ['isolated joined'])
  assert.deepEqual(changes(one), ['isolated joined', 'joined isolated'])
})

function change(previous: Connection, connection: Connection): ConnectionChange {
  return { type: 'connection', previous, connection }
}

test('merges changes of the connection that wait for a slow application', () => {
  const waiting = new WaitingNotices()
  waiting.add(change('joining', 'joined'))
  waiting.add(change('joined', 'isolated'))
  assert.deepEqual(waiting.take(), [change('joining', 'isolated')])
  waiting.add(change('isolated', 'joined'))
  waiting.add(change('joined', 'isolated'))
  assert.deepEqual(waiting.take(), [])
})

test('keeps 256 notices, and always the change of the connection', () => {
  const waiting = new WaitingNotices()
  const endpoint = { ip: '127.0.0.1', port: 7946 }
  const conflict = (name: string): NameConflict => ({
    ...{ type: 'name-conflict', about: 'member', name },
    existing: endpoint,
    other: endpoint,
  })
  waiting.add(change('isolated', 'joined'))
  for (let i = 0; i < 1_000; i++) waiting.add(conflict(`m${i}`))
  const taken = waiting.take()
  assert.equal(taken.length, 256)
  assert.deepEqual(taken[0], change('isolated', 'joined'))
  assert.deepEqual(taken.at(-1), conflict('m999'))
})

/**
 * Members that restart between two probes: which of their messages show a restart, and which do
 * not. Serf does not notice such restarts.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, joinIntent, LoneGossip, leaveIntent } from '../../../helpers/actors/gossip-alone.ts'

/** A cluster with a member that joined once, a minute ago. */
function withPeer(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 3, name: 'peer' }), joinIntent('peer', 5))
  lone.advance(60_000)
  return lone
}

const restarts = (lone: LoneGossip) =>
  lone.toDispatch.flatMap((mail) => (mail.type === 'restart' ? [mail.restart] : []))

const AGAIN = [alive({ incarnation: 4, name: 'peer' }), joinIntent('peer', 9)] as const

test('reports a restart after a higher incarnation and a new join intent', () => {
  for (const words of [AGAIN, [...AGAIN].reverse()]) {
    const lone = withPeer()
    lone.receive(words[0])
    assert.deepEqual(restarts(lone), [])
    lone.advance(3_000)
    lone.receive(words[1], ...AGAIN)
    const [{ name, incarnation, previous }, ...more] = restarts(lone)
    assert.deepEqual([name, incarnation, previous.incarnation, more], ['peer', 4, 3, []])
  }
})

test('reports the first incarnation before several restarts', () => {
  const lone = withPeer()
  lone.receive(
    alive({ incarnation: 4, name: 'peer' }),
    alive({ incarnation: 5, name: 'peer' }),
    joinIntent('peer', 9),
  )
  assert.deepEqual(
    restarts(lone).map(({ incarnation, previous }) => [previous.incarnation, incarnation]),
    [[3, 5]],
  )
})

test('reports no restart for one sign alone', () => {
  const cases: ((lone: LoneGossip) => void)[] = [
    (lone) => lone.receive(AGAIN[0]),
    (lone) => lone.receive(AGAIN[1]),
    (lone) => {
      lone.receive(AGAIN[0])
      lone.advance(6_000)
      lone.receive(AGAIN[1])
    },
    (lone) => lone.receive(leaveIntent('peer', 8), ...AGAIN),
    (lone) => {
      lone.receive(dead('peer', 3, 'other'))
      lone.receive(...AGAIN)
    },
    (lone) => {
      lone.receive(
        alive({ incarnation: 1, name: 'new' }),
        joinIntent('new', 9),
        alive({ incarnation: 2, name: 'new' }),
      )
    },
  ]
  for (const [i, happen] of cases.entries()) {
    const lone = withPeer()
    happen(lone)
    assert.deepEqual(restarts(lone), [], `case ${i}`)
  }
})

test('keeps at most 1,024 signs when 10,000 members restart at once', () => {
  const lone = withPeer()
  for (let i = 0; i < 10_000; i++)
    lone.receive(alive({ incarnation: 1, name: `m${i}` }), joinIntent(`m${i}`, 5))
  for (let i = 0; i < 10_000; i++) lone.receive(alive({ incarnation: 2, name: `m${i}` }))
  for (let i = 0; i < 10_000; i++) lone.receive(joinIntent(`m${i}`, 9))
  assert.equal(restarts(lone).length, 1_024)
})

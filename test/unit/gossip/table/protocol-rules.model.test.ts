/**
 * Any messages about a member, in any order and number, compared with a model of
 * memberlist's precedence rules.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'
import fc from '../../../support/fast-check.ts'

type State = 'unknown' | 'alive' | 'suspect' | 'dead' | 'left'

interface Message {
  kind: 'alive' | 'suspect' | 'dead' | 'left'
  incarnation: number
  from: string
}

interface Model {
  state: State
  incarnation: number
}

/**
 * The state after a message, as memberlist's aliveNode, suspectNode and deadNode decide, without
 * address changes and timeouts.
 */
function after({ state, incarnation }: Model, received: Message): Model {
  const isActive = state === 'alive' || state === 'suspect'
  if (received.kind === 'alive') {
    const overrules = state === 'unknown' || received.incarnation > incarnation
    return overrules ? { state: 'alive', incarnation: received.incarnation } : { state, incarnation }
  }
  if (received.incarnation < incarnation || !isActive) return { state, incarnation }
  if (received.kind === 'suspect') {
    return state === 'alive'
      ? { state: 'suspect', incarnation: received.incarnation }
      : { state, incarnation }
  }
  return { state: received.kind, incarnation: received.incarnation }
}

function message({ kind, incarnation, from }: Message): Uint8Array {
  if (kind === 'alive') return alive({ incarnation, name: 'peer' })
  if (kind === 'suspect') return suspect('peer', incarnation, from)
  return dead('peer', incarnation, kind === 'left' ? 'peer' : from)
}

const received: fc.Arbitrary<Message> = fc.record({
  kind: fc.constantFrom('alive', 'suspect', 'dead', 'left'),
  incarnation: fc.integer({ min: 1, max: 6 }),
  from: fc.constantFrom('third', 'fourth', 'self', 'stranger'),
})

/**
 * The state of the member in the actor: from its gauges, and from the last update to the detector.
 */
function stateIn(lone: LoneGossip): Model {
  const stats = lone.stats()
  const count = (state: string) => stats[`memberlist.node.instances{node_state=${state}}`]
  const states: [State, number][] = [
    ['alive', count('alive') - 1],
    ['suspect', count('suspect')],
    ['dead', count('dead')],
    ['left', count('left')],
  ]
  const [state] = states.find(([, number]) => number === 1) ?? (['unknown'] as const)
  const last = lone.peers.find((line) => line.startsWith('peer ')) ?? 'peer gone 0'
  return { state, incarnation: Number(last.split(' ')[2]) }
}

test('equals the model after any messages in any order', () => {
  fc.assert(
    fc.property(fc.array(received, { maxLength: 40 }), (claims) => {
      // The first message must be alive: after an earlier dead message the member would
      // be pinged first.
      const lone = new LoneGossip({ reconnectInterval: 0 })
      const first: Message = { kind: 'alive', incarnation: 2, from: '' }
      let model: Model = { state: 'unknown', incarnation: 0 }
      for (const claim of [first, ...claims]) {
        lone.receive(message(claim))
        const before = model.state
        model = after(model, claim)
        // A member that has returned gets some time to refute a leave.
        if (model.state === 'left' && before !== 'left') lone.advance(500)
        assert.deepEqual(stateIn(lone), model)
      }
    }),
    { numRuns: 150 },
  )
})

test('agrees with another node after the same messages in another order', () => {
  fc.assert(
    fc.property(fc.array(received, { maxLength: 30 }), fc.integer(), (claims, seed) => {
      const shuffled = claims
        .map((claim, i) => ({ claim, rank: Math.sin(seed + i) }))
        .sort((a, b) => a.rank - b.rank)
        .map(({ claim }) => claim)
      const newest: Message = { kind: 'alive', incarnation: 7, from: '' }
      const [one, other] = [claims, shuffled].map((order) => {
        const lone = new LoneGossip({ reconnectInterval: 0 })
        lone.receive(
          message({ kind: 'alive', incarnation: 1, from: '' }),
          ...order.map(message),
          message(newest),
        )
        return stateIn(lone)
      })
      assert.deepEqual(one, other)
    }),
    { numRuns: 100 },
  )
})

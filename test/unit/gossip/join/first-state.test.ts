/** When a member without a state fetches one from a peer that lists it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queryMessage } from '../../../support/actors/dispatch-alone.ts'
import { alive, LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { ask, pushPull } from '../../../support/actors/peer-state.ts'
import { utf8 } from '../../../support/text.ts'

const SEED = '127.0.0.5'
const PEER = '127.0.0.9'
const RESPONSE_TIMEOUT_MS = 20_000

const create = (seeds: string[] = []) => new LoneGossip({ compression: false, seeds })
const merge = (lone: LoneGossip) => ask(lone, pushPull({ entries: [{ name: 'other' }] }), 77)

function ping(lone: LoneGossip): void {
  lone.gossip.receive({ type: 'pinged-alone', name: utf8('peer'), ip: PEER, port: 7946 }, lone.now)
  lone.advance(0)
}

function query(lone: LoneGossip, lamportTime: number): void {
  lone.receive(queryMessage({ source: utf8('peer'), address: Uint8Array.of(127, 0, 0, 9), lamportTime }))
  lone.advance(0)
}

const fetches = (lone: LoneGossip) => lone.dialled.filter(({ ip }) => ip === PEER).length

test('dials a member that has pinged it, unless it has a state', () => {
  for (const hasState of [false, true]) {
    const lone = create()
    if (hasState) merge(lone)
    ping(lone)
    assert.equal(fetches(lone), hasState ? 0 : 1)
  }
})

test('dials the origin of a query once in a probe interval, until it has a state', () => {
  const lone = create()
  query(lone, 1)
  query(lone, 2)
  lone.advance(1_000)
  assert.equal(fetches(lone), 1)
  query(lone, 3)
  assert.equal(fetches(lone), 2)
  merge(lone)
  lone.advance(1_000)
  query(lone, 4)
  assert.equal(fetches(lone), 2)
})

const JOINS: Record<string, () => LoneGossip> = {
  'join()': () => {
    const lone = create()
    lone.command({ type: 'join', seeds: [SEED] })
    return lone
  },
  seeds: () => {
    const lone = create([SEED])
    lone.advance(1)
    return lone
  },
}

for (const [kind, dialing] of Object.entries(JOINS)) {
  /** The seed has this member's state, and its gossip, a ping and a query overtake its response. */
  function awaitingSeed(): LoneGossip {
    const lone = dialing()
    lone.gossip.receive({ type: 'stream-connected', stream: lone.dialled[0].stream }, lone.now)
    lone.receive(alive({ incarnation: 1, name: 'seed', address: [127, 0, 0, 5] }))
    ping(lone)
    query(lone, 1)
    return lone
  }

  test(`${kind}: waits for the response of a seed, and fetches once that is overdue`, () => {
    const lone = awaitingSeed()
    lone.advance(RESPONSE_TIMEOUT_MS - 1)
    assert.equal(fetches(lone), 0)
    lone.advance(2)
    assert.equal(fetches(lone), 1)
  })

  test(`${kind}: fetches nothing if a state has come meanwhile, or if it leaves`, () => {
    for (const end of [merge, (lone: LoneGossip) => lone.command({ type: 'leave' })]) {
      const lone = awaitingSeed()
      end(lone)
      lone.advance(RESPONSE_TIMEOUT_MS + 1)
      assert.equal(fetches(lone), 0)
    }
  })

  test(`${kind}: does not wait for a seed that is unreachable, or refuses the connection`, () => {
    for (const refuses of [false, true]) {
      const lone = dialing()
      if (refuses) lone.answerPings()
      query(lone, 1)
      assert.equal(fetches(lone), 1)
    }
  })

  test(`${kind}: does not wait for a second attempt that has not begun, or not connected`, () => {
    for (const attempts of [1, 2]) {
      const lone = dialing()
      const [{ stream }] = lone.dialled
      lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
      lone.gossip.receive({ type: 'stream-closed', stream, error: '' }, lone.now)
      if (attempts === 2) lone.advance(1_000)
      assert.equal(lone.dialled.length, attempts)
      query(lone, 1)
      assert.equal(fetches(lone), 1)
    }
  })
}

test('fetches nothing at a ping while it has seeds to try, but does during a join()', () => {
  const [withSeeds, calling] = [JOINS.seeds(), JOINS['join()']()]
  for (const lone of [withSeeds, calling]) ping(lone)
  assert.deepEqual([fetches(withSeeds), fetches(calling)], [0, 1])
})

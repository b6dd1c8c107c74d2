/**
 * When the sends of a message happen: at once, a moment later, and at the tick where memberlist
 * would use the last ones.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ANY, SendTimes } from '../../../../src/gossip/broadcast/send-times.ts'

const LAN = { gossipInterval: 200, gossipNodes: 3, extraGossipRounds: 200 }
const clock = { now: 1_000 }

test('gives most sends to rounds that need no tick, and keeps a quarter for ticks', () => {
  const sendTimes = new SendTimes(LAN, clock)
  const plans = [4, 8, 12].map((limit) => sendTimes.early(limit, 20))
  // Four sends: one round of three. More sends: two of them.
  assert.deepEqual(plans, [
    { receivers: 3, youngUntil: 1 },
    { receivers: 3, youngUntil: 4 },
    { receivers: 3, youngUntil: 4 },
  ])
})

test('has more early rounds in larger clusters, so that hardly a member waits for a tick', () => {
  const sendTimes = new SendTimes(LAN, clock)
  const early = (limit: number, others: number) => sendTimes.early(limit, others).youngUntil + 2
  assert.deepEqual([early(8, 98), early(12, 200), early(16, 1_000), early(20, 10_000)], [6, 9, 9, 12])
})

test('uses as many early sends as fit into equal rounds, whatever the profile', () => {
  for (const gossipNodes of [1, 2, 3, 4, 7])
    for (const others of [1, 2, 3, 9, 50])
      for (let limit = 2; limit <= 40; limit++) {
        const { receivers, youngUntil } = new SendTimes({ ...LAN, gossipNodes }, clock).early(limit, others)
        const sends = Math.ceil(youngUntil / receivers) * receivers
        const most = limit - Math.ceil(limit / 4)
        const where = `${gossipNodes} of ${others} with ${limit} sends`
        assert.ok(receivers >= 1 && receivers <= Math.min(gossipNodes, others) && sends <= most, where)
        assert.ok(sends >= Math.min(most - 1, 2 * gossipNodes, 2 * others), where)
      }
})

test('sends the rest at the ticks where memberlist would', () => {
  const sendTimes = new SendTimes(LAN, clock)
  const { addedBy } = sendTimes.choice('tick', 1, 8, 20)
  assert.equal(addedBy(0), Number.POSITIVE_INFINITY)
  assert.deepEqual([3, 5, 6, 7].map(addedBy), [800, 800, 600, 600])
  // In a cluster of three, a tick has two receivers.
  assert.deepEqual([2, 3].map(sendTimes.choice('tick', 1, 4, 2).addedBy), [800, 800])
  assert.equal(sendTimes.choice('extra', 3, 8, 20).addedBy(4), Number.NEGATIVE_INFINITY)
})

test('has no young messages without other members, with a single send, or without extra rounds', () => {
  assert.equal(new SendTimes(LAN, clock).early(4, 0).youngUntil, 0)
  assert.equal(new SendTimes(LAN, clock).early(1, 20).youngUntil, 0)
  const asSerf = new SendTimes({ ...LAN, extraGossipRounds: 0 }, clock)
  assert.deepEqual(asSerf.early(8, 20), { receivers: 0, youngUntil: 0 })
  assert.equal(asSerf.choice('tick', 1, 8, 20), ANY)
})

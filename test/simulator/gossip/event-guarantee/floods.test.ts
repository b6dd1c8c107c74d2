/** A sender that is faster than the network, judged by `EventRule`. No packet is lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JudgedCluster } from './judged-cluster.ts'

/** More than the broadcast queue holds, and more than a sender keeps for repair. */
const EVENTS = 12_000

test('delivers every accepted event of a loop that does not await', async (t) => {
  const cluster = await JudgedCluster.start(t, 3)
  const [sender, ...others] = cluster.sim.nodes
  const calls = Array.from({ length: EVENTS }, () => cluster.recorderOf(sender).send('flood'))
  const accepted = (await cluster.sim.settled(Promise.all(calls))).filter(Boolean).length
  await cluster.judge()
  assert.equal(accepted, EVENTS)
  for (const member of others) assert.equal(cluster.delivered(member, 'flood'), accepted)
})

test('delivers every event of loops that await each call', async (t) => {
  const cluster = await JudgedCluster.start(t, 3, { options: { compression: false } })
  const [sender, ...others] = cluster.sim.nodes
  // A simulated call takes 0.3 ms, so one loop alone would not be faster than gossip.
  const loops = 20
  const loop = async () => {
    for (let i = 0; i < EVENTS / loops; i++) assert.ok(await cluster.recorderOf(sender).send('flood'))
  }
  await cluster.sim.settled(Promise.all(Array.from({ length: loops }, loop)))
  await cluster.judge()
  for (const member of others) assert.equal(cluster.delivered(member, 'flood'), EVENTS)
})

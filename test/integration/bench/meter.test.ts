import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GossipMeter } from '../../support/large/meter.ts'

const MEMBERS = 100
const [IDLE, BUSY] = [2 * MEMBERS, 20 * MEMBERS]

/** The seconds that a meter counts, given the datagrams of each second. */
function countedSeconds(datagramsPerSecond: number[], goalSecond: number, probeIntervalMs?: number): number {
  const totals = { ms: 0, cpuMs: 0, ownProcessCpuMs: 0, datagrams: 0, connections: 0, bytes: 0 }
  const meter = new GossipMeter(MEMBERS, () => ({ ...totals }), probeIntervalMs)
  for (const datagrams of datagramsPerSecond) {
    totals.ms += 1_000
    totals.datagrams += datagrams
    meter.sample(totals.ms >= goalSecond * 1_000)
  }
  return meter.usage().ms / 1_000
}

test('counts the gossip that follows the goal', () => {
  assert.equal(countedSeconds([BUSY, BUSY, BUSY, IDLE, IDLE, IDLE], 1), 3)
})

test('counts until the goal, although the cluster was quiet before', () => {
  assert.equal(countedSeconds([BUSY, IDLE, IDLE, IDLE, IDLE, IDLE], 5), 5)
})

test('counts the whole run if the goal is never reached', () => {
  assert.equal(countedSeconds([BUSY, IDLE, IDLE, IDLE, IDLE, IDLE], Number.POSITIVE_INFINITY), 6)
})

test('does not take frequent probes for gossip', () => {
  assert.equal(countedSeconds([BUSY, 2 * IDLE, 2 * IDLE, 2 * IDLE], 1, 500), 1)
})

/**
 * Accuracy: no live member is declared failed in 100,000 member-minutes of virtual time, while a
 * quarter of all packets is lost. Without the ping over TCP false failures are a matter of chance,
 * so that run is ten times shorter, and its rate is only reported.
 */

import assert from 'node:assert/strict'
import { Meter, restingPool } from '../../harness/simulated/pool.ts'
import type { ClusterOptions } from '../../src/options/options.ts'
import { longTest } from '../helpers/long-test.ts'

const MEMBERS = 64
const LOSS = 0.25
const MINUTES = 100
/**
 * The number of clusters, each with its own seed. 16 clusters of 64 members for 100 minutes are
 * 102,400 member-minutes.
 */
const POOLS = 16
const POOLS_WITHOUT_TCP = 2

interface Found {
  memberMinutes: number
  /** The number of times that any member took up a suspicion of a live member. */
  suspected: number
  /** The number of failures of live members that applications were told of. */
  failed: number
  'datagrams, by member and second': number
}

function measure(seed: number, pools: number, options: ClusterOptions): Found {
  const found = { memberMinutes: 0, suspected: 0, failed: 0, 'datagrams, by member and second': 0 }
  for (let i = 0; i < pools; i++) {
    const pool = restingPool(MEMBERS, { seed: seed + i, options, keep: ({ kind }) => kind === 'failed' })
    const { world, nodes } = pool
    world.network.weather = { ...world.network.weather, loss: LOSS }
    const meter = new Meter(pool)
    world.run(MINUTES * 60_000)
    found.memberMinutes += MEMBERS * MINUTES
    found.failed += world.transitions.length
    for (const node of nodes) found.suspected += node.stats()['memberlist.msg.suspect'] ?? 0
    found['datagrams, by member and second'] = Math.round(100 * meter.read().datagrams) / 100
    console.error(JSON.stringify(found))
  }
  return found
}

longTest('declares no live member failed while a quarter of all datagrams is lost', async (seed) => {
  const complete = measure(seed, POOLS, {})
  const withoutTcp = measure(seed, POOLS_WITHOUT_TCP, { tcpFallbackPings: false })
  assert.ok(withoutTcp.suspected > 0, 'nothing was hard about it')
  assert.equal(complete.failed, 0, 'failed although alive')
  return { members: MEMBERS, loss: LOSS, complete, 'without pings over TCP': withoutTcp }
})

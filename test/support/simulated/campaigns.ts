/** Campaigns: many scenarios of random faults on all cores. */
import { availableParallelism } from 'node:os'
import { Piscina } from 'piscina'
import type { Shard, ShardResult } from './shard.ts'
import type { Bounds } from './simulator.ts'

const SHARD = 6

/** Runs the seeds from `from` to `to`. */
export async function campaign(from: number, to: number, bounds: Bounds): Promise<ShardResult> {
  const pool = new Piscina<Shard, ShardResult>({
    filename: new URL('./shard.js', import.meta.url).href,
    maxThreads: availableParallelism(),
  })
  const shards: Promise<ShardResult>[] = []
  for (let first = from; first <= to; first += SHARD) {
    shards.push(pool.run({ from: first, to: Math.min(to, first + SHARD - 1), bounds }))
  }
  const results = await Promise.all(shards)
  await pool.close()
  return {
    reports: results.flatMap(({ reports }) => reports),
    failures: results.flatMap(({ failures }) => failures),
  }
}

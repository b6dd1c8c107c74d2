/** Campaigns: many scenarios of random faults on all cores, and their counts. */
import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { Piscina } from 'piscina'
import type { Bounds, ChaosReport } from '../../src/simulator/index.ts'
import type { Shard, ShardResult } from '../../workers/simulator/shard.ts'

const SHARD = 6
/**
 * The share of scenarios in which a healthy member may be declared failed. It is not 0, since up
 * to a quarter of the datagrams are lost while paths are cut.
 */
export const MOST_FALSE = 0.0125

/** Runs the seeds from `from` to `to`. */
export async function campaign(from: number, to: number, bounds: Bounds): Promise<ShardResult> {
  const pool = new Piscina<Shard, ShardResult>({
    filename: new URL('../../workers/simulator/shard.js', import.meta.url).href,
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

/** One cluster in sixteen may be large. The others find as much in a tenth of the time. */
const POOLS = { least: 2, most: 40, large: 0.06 }

/** Plays these seeds. All must hold, and hardly any healthy member may be declared failed. */
export async function heldCampaign(from: number, to: number): Promise<ChaosReport[]> {
  const { reports, failures } = await campaign(from, to, POOLS)
  assert.deepEqual(
    failures.map(({ message }) => message),
    [],
  )
  const count = to - from + 1
  assert.equal(reports.length, count)
  const wrong = reports.filter(({ falselyFailed }) => falselyFailed > 0)
  const where = wrong.map(({ seed }) => seed).join()
  assert.ok(wrong.length <= MOST_FALSE * count, `healthy members were declared failed: seeds ${where}`)
  return reports
}

/** The sums of the counts of all runs, by name. */
export function summed(
  reports: readonly ChaosReport[],
  counts: (report: ChaosReport) => Record<string, number>,
): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const report of reports) {
    for (const [name, count] of Object.entries(counts(report))) sums[name] = (sums[name] ?? 0) + count
  }
  return sums
}

/**
 * Rare branches of the actors. A campaign must reach each of them, since it would say nothing
 * about them otherwise.
 */
export const RARE = [
  'table: alive > suspect',
  'table: suspect > alive',
  'table: suspect > dead',
  'table: suspect > left',
  'table: alive > dead',
  'table: alive > left',
  'table: dead > alive',
  'table: left > alive',
  'table: dead > forgotten',
  'table: left > forgotten',
  'host: join',
  'host: leave',
  'host: failed',
  'host: update',
  'host: reap',
  'host: query',
  'host: user',
  'host: user, where old ones are refused',
  'folkmoot.refuted',
  'deaths.disproved',
  'folkmoot.left-by-rumour',
  'folkmoot.leaving.asked',
  'folkmoot.gossip.paused',
  'detector.paused',
  'memberlist.degraded.timeout',
  'memberlist.conflict',
  'serf.member.flap',
  'drop.decrypt',
]

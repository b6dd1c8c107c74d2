/** Many runs of `lead()`, on all cores. */
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { LeadReport } from './run.ts'
import type { LeadResult } from './shard.ts'

/**
 * Each simulation slows down those after it in the same thread, so a thread plays no more
 * than these.
 */
const SHARD = 25

/** Plays seeds `from` to `to`. Gives the sums of all reports, and the messages of failures. */
export async function playLeads(from: number, to: number): Promise<{ sums: LeadReport; failures: string[] }> {
  const sums: LeadReport = { terms: 0, writes: 0, cut: 0, lost: 0, late: 0, strange: 0, paused: 0, killed: 0 }
  const failures: string[] = []
  let next = from
  const play = async () => {
    while (next <= to) {
      const workerData = { from: next, to: Math.min(to, next + SHARD - 1) }
      next += SHARD
      const worker = new Worker(new URL('./shard.js', import.meta.url), { workerData })
      const [result]: LeadResult[] = await once(worker, 'message')
      failures.push(...result.failures)
      for (const report of result.reports)
        for (const key of ['terms', 'writes', 'cut', 'lost', 'late', 'strange', 'paused', 'killed'] as const)
          sums[key] += report[key]
      await worker.terminate()
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, play))
  return { sums, failures }
}

/** A thread that plays a range of seeds. */
import { parentPort, workerData } from 'node:worker_threads'
import { runLinks } from './run.ts'
import { runSharedLinks } from './shared-run.ts'

export interface ShardResult {
  counts: Record<string, number>[]
  failures: string[]
}

const seeds: readonly number[] = workerData
const result: ShardResult = { counts: [], failures: [] }
for (const seed of seeds) {
  const runs = {
    [`runLinks(${seed})`]: () => runLinks(seed, undefined, { checksZero: true }),
    [`runSharedLinks(${seed})`]: () => runSharedLinks(seed, { checksZero: true }),
  }
  for (const [name, run] of Object.entries(runs)) {
    try {
      const { violations, counts } = await run()
      result.counts.push(counts)
      for (const { rule, detail } of violations) result.failures.push(`${name}: ${rule}: ${detail}`)
    } catch (error) {
      result.failures.push(`${name}: ${error instanceof Error ? error.stack : error}`)
    }
  }
}
parentPort?.postMessage(result)

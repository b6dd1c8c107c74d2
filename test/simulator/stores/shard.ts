/** Some runs of `lead()` in a thread of their own. */
import { parentPort, workerData } from 'node:worker_threads'
import { type LeadReport, runLead } from './run.ts'

export interface LeadShard {
  readonly from: number
  readonly to: number
}

export interface LeadResult {
  readonly reports: LeadReport[]
  readonly failures: string[]
}

const { from, to }: LeadShard = workerData
const result: LeadResult = { reports: [], failures: [] }
for (let seed = from; seed <= to; seed++) {
  try {
    result.reports.push(await runLead(seed))
  } catch (error) {
    result.failures.push(error instanceof Error ? error.message : String(error))
  }
}
parentPort?.postMessage(result)

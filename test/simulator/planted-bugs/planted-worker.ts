/** A thread with a planted bug. It plays seeds until enough of them have broken a rule. */
import { register } from 'node:module'
import { pathToFileURL } from 'node:url'
import { parentPort, workerData } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import type { Finding, Search } from './planted-bugs.ts'

const { replacement, trial, scenario, seeds, wanted }: Search = workerData
register(pathToFileURL(modulePath('test/tools/mutations/hooks.ts')), { data: { replacement } })
// Only modules that load from here on have the bug.
const { TRIALS } = await import('../trials.ts')

const findings: Finding[] = []
for (const seed of seeds) {
  const rule = await TRIALS[trial](seed, scenario)
  if (rule !== undefined) findings.push({ seed, rule })
  if (findings.length === wanted) break
}
parentPort?.postMessage(findings)

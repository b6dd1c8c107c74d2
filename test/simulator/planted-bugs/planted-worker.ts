/** A thread with a planted bug. It plays seeds until enough of them have broken a rule, or runs a named test. */
import { register } from 'node:module'
import { pathToFileURL } from 'node:url'
import { parentPort, workerData } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import { collected, runBody } from '../../tools/mutations/collector.ts'
import type { Finding, Search } from './planted-bugs.ts'

const { replacement, trial, scenario, test, seeds, wanted }: Search = workerData
const urlOf = (source: string): string => pathToFileURL(modulePath(source)).href
// Only modules that load from here on have the bug.
register(urlOf('test/tools/mutations/hooks.ts'), {
  data: { replacement, collector: urlOf('test/tools/mutations/collector.ts') },
})

async function playSeeds(): Promise<Finding[]> {
  const { TRIALS } = await import('../trials.ts')
  const findings: Finding[] = []
  for (const seed of seeds) {
    const rule = await TRIALS[trial](seed, scenario)
    if (rule !== undefined) findings.push({ seed, rule })
    if (findings.length === wanted) break
  }
  return findings
}

async function runTests(file: string, text: string): Promise<Finding[]> {
  await import(urlOf(file))
  for (const { name, body } of collected.filter(({ name }) => name.includes(text))) {
    try {
      await runBody(body)
    } catch {
      return [{ seed: 0, rule: name }]
    }
  }
  return []
}

parentPort?.postMessage(await (test === undefined ? playSeeds() : runTests(...test)))

/**
 * Plays many scenarios on all cores, and counts the broken rules:
 *
 *     npm run simulate -- --campaign 1..4096 [--most 40]
 *
 * Two versions are compared by the same seeds. The last rule allows for some, since a quarter of
 * all datagrams can be lost in a scenario.
 */

import { formatNumber, quantile } from '../../test/support/report/statistics.ts'
import { showTable } from '../../test/support/report/terminal.ts'
import { campaign } from '../../test/support/simulated/campaigns.ts'

/** The share of the clusters that can have more than ten members. */
const LARGE = 0.06
/** Seeds that a row names. */
const NAMED = 8

interface Broken {
  rule: string
  seeds: number[]
  events: number
}

/** Returns whether all scenarios have held. */
export async function runCampaign(from: number, to: number, most: number): Promise<boolean> {
  const begun = performance.now()
  const { reports, failures } = await campaign(from, to, { least: 2, most, large: LARGE })
  const rules = new Map<string, Broken>()
  const add = (rule: string, seed: number, events: number) => {
    const broken = rules.get(rule) ?? { rule, seeds: [], events: 0 }
    rules.set(rule, broken)
    broken.seeds.push(seed)
    broken.events += events
  }
  for (const { rule, seed } of failures) add(rule, seed, 1)
  for (const { seed, falseFailures } of reports)
    if (falseFailures > 0) add('a healthy member is declared failed', seed, falseFailures)
  const detected = reports.map(({ detectedIn }) => detectedIn).filter((time) => time > 0)
  const seconds = (share: number) => formatNumber(quantile(detected, share) / 1_000)
  const members = reports.reduce((sum, report) => sum + report.falselyFailed, 0)
  console.log(
    showTable({
      title: `Scenarios ${from} to ${to}`,
      rows: [...rules.values()].map((broken) => ({
        rule: broken.rule,
        scenarios: broken.seeds.length,
        events: broken.events,
        seeds: broken.seeds.slice(0, NAMED).join(' '),
      })),
      note: `${reports.length} held, ${failures.length} failed, in ${formatNumber((performance.now() - begun) / 1_000)} s. ${members} healthy members were declared failed. In calm, all knew of a death after ${seconds(0.5)} s in the median, and ${seconds(0.95)} s in 95% of the scenarios.`,
    }),
  )
  for (const { message } of failures) console.log(message)
  return failures.length === 0
}

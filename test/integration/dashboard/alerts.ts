/** The alerts of the manual, and their evaluation by promtool. */

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { registerMetrics } from 'folkmoot/metrics/prometheus'
import { Registry } from 'prom-client'
import { folderOf } from '../../support/local.ts'
import { rowsOf, textOf } from '../docs/pages.ts'

const section = textOf('docs/reference/metrics.md').split('## What to alert on')[1].split('\n## ')[0]
export const ALERTS = rowsOf(section)
  .slice(2)
  .map(([problem, expr]) => ({ problem, expr: expr.replaceAll('`', '').replaceAll('\\|', '|') }))

export type Expectation = [minute: number, expr: string, holds: boolean]

/** The scrapes are a minute apart. An expression holds if it has a result. */
export function evaluate(
  t: TestContext,
  scrapes: readonly string[],
  expectations: readonly Expectation[],
): void {
  const series = new Map<string, string[]>()
  for (const [minute, scrape] of scrapes.entries())
    for (const [, name, value] of scrape.matchAll(/^(\w.*) (\S+)$/gm))
      series.set(name, Object.assign(series.get(name) ?? scrapes.map(() => '_'), { [minute]: value }))
  const rules = ALERTS.map(({ problem, expr }) => ({ alert: 'Folkmoot', expr, labels: { problem } }))
  const cases = {
    interval: '1m',
    input_series: [...series].map(([name, values]) => ({ series: name, values: values.join(' ') })),
    promql_expr_test: expectations.map(([minute, expr, holds]) => ({
      expr: `group(${expr}) or vector(0)`,
      eval_time: `${minute}m`,
      exp_samples: [{ labels: '{}', value: Number(holds) }],
    })),
  }
  const cwd = folderOf(t)
  writeFileSync(join(cwd, 'rules.json'), JSON.stringify({ groups: [{ name: 'folkmoot', rules }] }))
  writeFileSync(join(cwd, 'test.json'), JSON.stringify({ rule_files: ['rules.json'], tests: [cases] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'test.json'], { cwd })
  assert.equal(status, 0, `${stdout}${stderr}`)
}

export async function scraperOf(cluster: Cluster): Promise<() => Promise<string>> {
  const registry = new Registry()
  await registerMetrics(cluster, registry)
  return () => registry.metrics()
}

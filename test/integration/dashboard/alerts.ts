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

function alertsIn(page: string, heading: string) {
  const [section] = textOf(page).split(heading)[1].split('\n## ')
  return rowsOf(section)
    .slice(2)
    .map(([problem, expr]) => ({ problem, expr: expr.replaceAll('`', '').replaceAll('\\|', '|') }))
}

export const ALERTS = alertsIn('docs/reference/metrics.md', '## What to alert on')
export const OBJECT_ALERTS = alertsIn('docs/reference/metrics.md', '## Alerts for objects')

export type Expectation = [minute: number, expr: string, holds: boolean]

function runPromtool(t: TestContext, scrapes: readonly string[], checks: readonly object[]) {
  const series = new Map<string, string[]>()
  for (const [minute, scrape] of scrapes.entries())
    for (const [, name, value] of scrape.matchAll(/^(\w.*) (\S+)$/gm))
      series.set(name, Object.assign(series.get(name) ?? scrapes.map(() => '_'), { [minute]: value }))
  const rules = [...ALERTS, ...OBJECT_ALERTS].map(({ problem, expr }) => ({
    alert: 'Folkmoot',
    expr,
    labels: { problem },
  }))
  const cases = {
    interval: '1m',
    // Prometheus marks a series as stale when a scrape no longer has it.
    input_series: [...series].map(([name, values]) => ({
      series: name,
      values: values.join(' ').replaceAll(/(?<=\d )_/g, 'stale'),
    })),
    promql_expr_test: checks,
  }
  const cwd = folderOf(t)
  writeFileSync(join(cwd, 'rules.json'), JSON.stringify({ groups: [{ name: 'folkmoot', rules }] }))
  writeFileSync(join(cwd, 'test.json'), JSON.stringify({ rule_files: ['rules.json'], tests: [cases] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'test.json'], { cwd })
  return { status, output: `${stdout}${stderr}` }
}

/** The scrapes are a minute apart. An expression holds if it has a result. */
export function evaluate(
  t: TestContext,
  scrapes: readonly string[],
  expectations: readonly Expectation[],
): void {
  const checks = expectations.map(([minute, expr, holds]) => ({
    expr: `group(${expr}) or vector(0)`,
    eval_time: `${minute}m`,
    exp_samples: [{ labels: '{}', value: Number(holds) }],
  }))
  const { status, output } = runPromtool(t, scrapes, checks)
  assert.equal(status, 0, output)
}

/** The problems whose alerts fire at each scrape, without the targets of their links. */
export function firingAlerts(t: TestContext, scrapes: readonly string[]): string[][] {
  // promtool prints a result only if it is unexpected, so each result has a sample, and none is expected.
  const expr = 'group by (problem) (ALERTS) or vector(0)'
  const checks = scrapes.map((_, minute) => ({ expr, eval_time: `${minute}m`, exp_samples: [] }))
  const { output } = runPromtool(t, scrapes, checks)
  const results = output.match(/^ +got: .*/gm) ?? []
  assert.equal(results.length, scrapes.length, output)
  return results.map((result) =>
    Array.from(result.matchAll(/problem="([^"]+)"/g), ([, problem]) =>
      problem.replaceAll(/\[(.*?)\]\(.*?\)/g, '$1'),
    ),
  )
}

export async function scraperOf(cluster: Cluster): Promise<() => Promise<string>> {
  const registry = new Registry()
  await registerMetrics(cluster, registry)
  return () => registry.metrics()
}

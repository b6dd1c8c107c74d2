/**
 * Checks metrics with the tool of Prometheus. What it refuses, Prometheus would refuse as a whole.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withoutProgram } from './tools.ts'

/** For the option `skip` of a test. */
export const withoutPromtool: string | false = withoutProgram('promtool')

/** Remarks about names that cannot change, because dashboards use them. */
const KNOWN = [
  /^(folkmoot_(loop_lag|turn|host_stalled|links_handler_wait)_ms|serf_coordinate_adjustment_ms) .* abbreviated units$/,
  /^runtime_total_gc_pause_ns(_total)? .* abbreviated units$/,
  /^memberlist_(probeNode|pushPullNode) .* not 'camelCase'$/,
  /^serf_(queue_\w+|snapshot_appendLine) .* not 'camelCase'$/,
]

/** Throws if `promtool check metrics` cannot read the text, or has a remark that is not known. */
export function checkPrometheusText(text: string): void {
  const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], {
    input: text,
    encoding: 'utf8',
  })
  const findings = `${stdout}${stderr}`.split('\n').filter((line) => line !== '')
  assert.deepEqual(
    findings.filter((finding) => !KNOWN.some((known) => known.test(finding))),
    [],
  )
  // Status 3: the text is valid, and there are remarks.
  assert.ok(status === 0 || status === 3, `promtool ended with ${status}`)
}

/**
 * Throws if Prometheus cannot read the text as OpenMetrics, or if two families have the same name,
 * which that tool does not check.
 */
export function checkOpenMetrics(text: string): void {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-promtool-'))
  try {
    // The tool creates a database of the samples, and needs their time.
    const timed = text.replaceAll(/^(?!#)(.+)$/gm, '$1 1700000000')
    writeFileSync(join(folder, 'scrape'), timed)
    const args = ['tsdb', 'create-blocks-from', 'openmetrics', join(folder, 'scrape'), join(folder, 'db')]
    const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' })
    assert.equal(status, 0, `${stdout}${stderr}`)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  const families = [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name)
  assert.deepEqual(families.toSorted(), [...new Set(families)].sort())
}

/** The names of all samples in a scrape. */
export function sampleNames(text: string): string[] {
  return [...new Set([...text.matchAll(/^[a-zA-Z_]\w*/gm)].map(([name]) => name))].sort()
}

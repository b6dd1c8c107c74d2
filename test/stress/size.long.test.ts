/** `npm run stress -- --members N` and `npm run bench -- --members N` at the smallest size. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Trial } from '../support/large/trial.ts'
import { killAtExit } from '../support/processes/child-process.ts'
import { readReport } from '../support/report/files.ts'
import { medianOf } from '../support/report/statistics.ts'
import { RunRecord } from './record.ts'
import { outcomeOf, scenarioResult } from './report.ts'
import { judge } from './scenarios/size.ts'

/** The bundle may be stale. */
const LIBRARY = import.meta.resolve('folkmoot')

async function run(t: TestContext, script: string, flags: string, library = LIBRARY) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-size-'))
  const args = [join(import.meta.dirname, script), '--members', '12', '--out', folder, ...flags.split(' ')]
  const child = spawn(process.execPath, args, { env: { ...process.env, FOLKMOOT_LIBRARY: library } })
  killAtExit(child)
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  const closed = once(child, 'close')
  t.after(async () => {
    child.kill('SIGINT')
    await closed
    rmSync(folder, { recursive: true })
  })
  const [status] = await closed
  return { status, output, results: readReport(join(folder, 'report.json')).results }
}

describe('--members', { concurrency: true, skip: process.platform !== 'linux' }, () => {
  test('stress plays churn and a partition without a firewall', async (t) => {
    const { status, output, results } = await run(t, 'run.js', '--loopback --for 4s')
    const rules = results[1].tables[0].rows
    assert.equal(rules.length, 6, output)
    // Beside other tests, a process can get no CPU time for longer than a suspicion lasts.
    for (const { verdict } of rules.slice(0, -1)) assert.equal(verdict, 'met', output)
    assert.equal(status === 0, rules[5].verdict === 'met', output)
  })

  test('stress does not blame Folkmoot for a process that the kernel kills', async (t) => {
    const library = 'data:text/javascript,process.kill(process.pid,"SIGKILL")'
    const { status, output } = await run(t, 'run.js', '--loopback', library)
    assert.equal(status, 3, output)
    assert.match(output, /not judged, because a process of Folkmoot ended with SIGKILL, .* memory/)
  })

  test('bench forms a cluster, kills one member and replaces some', async (t) => {
    const { status, output, results } = await run(t, '../../bench/run.js', '--systems Folkmoot')
    assert.equal(status, 0, output)
    const [formation, crash, deploy, verdict] = results[0].tables
    assert.match(`${crash.title}; ${deploy.title}; ${verdict.title}`, /killed; .* replaced.*; Verdict/)
    for (const { rows } of [formation, crash, deploy])
      assert.ok(Number(medianOf(rows[0]['complete, s'])) > 0, output)
    const cell = (column: string) => Number(medianOf(formation.rows[0][column]))
    const ownMs = cell('CPU of a standalone member, ms')
    assert.ok(ownMs > 0 && 3 * ownMs < 1_000 * cell('CPU, s'), output)
  })
})

test('judges a fault of the scenario `size` only if the cores were not saturated', () => {
  const outcomeWith = (fault: Partial<Trial['measurements'][number]>) => {
    const record = new RunRecord()
    record.hasFaults = false
    const measurements = (['join', 'crash', 'deploy', 'partition', 'heal'] as const).map((scenario) => ({
      scenario,
      ms: 1_000,
      missing: 0,
      missingAt: {},
      hasGossipEnded: true,
      saturatedMs: 0,
      usage: { ms: 0, cpuMs: 0, ownProcessCpuMs: 0, datagrams: 0, connections: 0, bytes: 0 },
      falseFailures: { members: 0, reports: {}, lateReports: 0 },
      ...(scenario === 'heal' && fault),
    }))
    judge(record, 12, measurements)
    return outcomeOf(scenarioResult('size', 1, 1, record))
  }
  const falseFailures = { members: 1, reports: {}, lateReports: 0 }
  assert.equal(outcomeWith({ saturatedMs: 9_000 }), 'met')
  for (const fault of [{ missing: 2 }, { falseFailures }]) {
    assert.equal(outcomeWith(fault), 'NOT MET')
    assert.equal(
      outcomeWith({ ...fault, saturatedMs: 9_000 }),
      'not judged, because the cores were saturated',
    )
  }
})

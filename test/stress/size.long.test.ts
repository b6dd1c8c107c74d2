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
import type { Result } from '../support/report/report.ts'
import { medianOf } from '../support/report/statistics.ts'
import { RunRecord } from './record.ts'
import { outcomeOf, scenarioResult } from './report.ts'
import { judge } from './scenarios/size.ts'

/** The bundle may be stale. */
const LIBRARY = import.meta.resolve('folkmoot')

/** Beside other tests, cold processes can get no CPU time for longer than a default suspicion lasts. */
const PATIENT = '--set suspicionMult=20'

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
  return { status, output, ...readReport(join(folder, 'report.json')) }
}

/** The figure of the first row of the summary whose name contains `part`. */
function figureOf({ summary }: Result, part: string, label = 'Folkmoot'): number {
  const row = summary?.find(({ measurement }) => String(measurement).includes(part))
  return Number(medianOf(row?.[label] ?? ''))
}

/** Checks that the plot marks these faults, and that each is followed by wrong entries and then by none. */
function assertPlotted({ plots: [{ marks = [], series }] }: Result, faults: readonly string[]): void {
  for (const fault of faults) {
    const index = marks.findIndex(({ label }) => label === fault)
    assert.ok(index >= 0, `no mark for ${fault}`)
    const [from, until] = [marks[index].x, marks[index + 1]?.x ?? Number.POSITIVE_INFINITY]
    const values = series[0].points.filter(({ x }) => x >= from && x < until).map(({ y }) => Number(y))
    assert.ok(Math.max(...values) > 0, `${fault}: ${values}`)
    assert.equal(values.at(-1), 0, `${fault}: ${values}`)
  }
}

describe('--members', { concurrency: 2, skip: process.platform !== 'linux' }, () => {
  test('stress plays churn, a lost host and a partition without a firewall', async (t) => {
    const { status, output, results, serf } = await run(t, 'run.js', '--loopback --for 4s')
    const rules = results[1].tables[0].rows
    assert.equal(rules.length, 7, output)
    // Beside other tests, a process can get no CPU time for longer than a suspicion lasts.
    for (const { verdict } of rules.slice(0, -1)) assert.equal(verdict, 'met', output)
    assert.equal(status === 0, rules[6].verdict === 'met', output)
    assertPlotted(results[1], ['joins', 'kill', 'replacements', 'lost host', 'partition', 'healing'])
    assert.deepEqual(results[1].settings, { members: '12', for: '4' })
    assert.doesNotMatch(JSON.stringify([results, serf]), /Serf/)
  })

  for (const script of ['run.js', '../../bench/run.js'])
    test(`${script} gives the members a key and the options of --set`, async (t) => {
      const source =
        'export const Cluster={create(options){console.error(JSON.stringify(options));process.exit(1)}}'
      const { output } = await run(
        t,
        script,
        '--set gossipNodes=5 --set tcpTimeout=2s',
        `data:text/javascript,${source}`,
      )
      assert.match(output, /"encryptionKeys":\["[^"]{44}"\],"gossipNodes":5,"tcpTimeout":2000,/)
    })

  test('stress does not blame Folkmoot for a process that the kernel kills', async (t) => {
    const library = 'data:text/javascript,process.kill(process.pid,"SIGKILL")'
    const { status, output } = await run(t, 'run.js', '--loopback', library)
    assert.equal(status, 3, output)
    assert.match(output, /not judged, because a process of Folkmoot ended with SIGKILL, .* memory/)
  })

  test('bench measures joins, idle costs, events, a kill, replacements and a lost host', async (t) => {
    const flags = `--quick --systems Folkmoot ${PATIENT}`
    const { status, output, results } = await run(t, '../../bench/run.js', flags)
    assert.equal(status, 0, output)
    const [result] = results
    assert.deepEqual(result.settings, { quick: 'true', members: '12', limit: '120', suspicionMult: '20' })
    for (const part of ['CPU ms/s', 'MiB', 'killed', 'replaced', 'a host is lost'])
      assert.ok(figureOf(result, part) > 0, `${part}: ${output}`)
    assert.ok(figureOf(result, 'user events') >= 0, output)
    assertPlotted(result, ['joins', 'kill', 'replacements', 'lost host'])
    const cell = (column: string) => Number(medianOf(result.tables[0].rows[0][column]))
    const ownMs = cell('CPU of a standalone member, ms')
    assert.ok(ownMs > 0 && 3 * ownMs < 1_000 * cell('CPU, s'), output)
    // The plot counts from the first of the ten replacements, and the figure from the last.
    const [{ marks = [], series }] = result.plots
    const [from, until] = marks.slice(-2).map(({ x }) => x)
    const rightAt = series[0].points.findLast(
      ({ x }, i) => x < until && Number(series[0].points[i - 1]?.y) > 0,
    )
    assert.ok(figureOf(result, 'replaced') < Number(rightAt?.x) - from - 8, output)
  })

  test('bench measures each configuration with its own options', async (t) => {
    const flags = `--rows unreachable ${PATIENT} --compare suspicionMult=30`
    const { output, results, comparisons = [] } = await run(t, '../../bench/run.js', flags)
    assert.ok(figureOf(results[0], 'a host is lost', 'with suspicionMult=30') > 30, output)
    const row = comparisons[0].rows.find(({ measurement }) => String(measurement).includes('a host is lost'))
    assert.equal(row?.difference, 'too few tries')
  })
})

test('judges a fault of the scenario `size` only if the cores were not saturated', () => {
  const outcomeWith = (fault: Partial<Trial['measurements'][number]>) => {
    const record = new RunRecord()
    record.hasFaults = false
    const measurements = (['join', 'crash', 'deploy', 'unreachable', 'partition', 'heal'] as const).map(
      (scenario) => ({
        scenario,
        ms: 1_000,
        lastActionMs: 0,
        timeline: [],
        missing: 0,
        missingAt: {},
        hasGossipEnded: true,
        saturatedMs: 0,
        usage: { ms: 0, cpuMs: 0, ownProcessCpuMs: 0, datagrams: 0, connections: 0, bytes: 0 },
        falseFailures: { members: 0, reports: {}, lateReports: 0 },
        ...(scenario === 'heal' && fault),
      }),
    )
    judge(record, 12, { label: 'Folkmoot', measurements })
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

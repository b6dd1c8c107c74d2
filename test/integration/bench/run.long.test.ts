/** `npm run bench` as a user runs it, at a tiny size. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { killAtExit } from '../../support/processes/child-process.ts'
import { readReport } from '../../support/report/files.ts'

const RUN = join(import.meta.dirname, '..', '..', '..', 'bench', 'run.js')
const WAIT = { within: 120_000 }

function startBench(t: TestContext, flags: string, library: string) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-bench-'))
  // Every process that the run starts inherits this variable.
  const env = { ...process.env, FOLKMOOT_LIBRARY: library, BENCH_TEST_FOLDER: folder }
  const args = [RUN, '--quick', '--out', folder, ...flags.split(' ')]
  const child = spawn(process.execPath, args, { env, stdio: 'ignore' })
  const exited = once(child, 'exit')
  killAtExit(child)
  t.after(async () => {
    child.kill('SIGINT')
    await exited
    rmSync(folder, { recursive: true })
  })
  const read = (pid: string, file: string) => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, 'utf8')
    } catch {
      return ''
    }
  }
  const commandLines = () =>
    readdirSync('/proc')
      .filter((pid) => /^\d+$/.test(pid) && read(pid, 'environ').includes(folder))
      .map((pid) => read(pid, 'cmdline'))
  return { child, exited, commandLines, report: () => readReport(join(folder, 'report.json')) }
}

describe('npm run bench', { concurrency: true, skip: process.platform !== 'linux' }, () => {
  test('an interrupt ends every process, and keeps the results so far', async (t) => {
    const flags = '--only micro,large,sweep --systems Folkmoot --rows idle'
    const { child, exited, commandLines, report } = startBench(t, flags, import.meta.resolve('folkmoot'))
    await eventually('members', () => commandLines().some((line) => line.includes('pack-program')), WAIT)
    child.kill('SIGINT')
    await exited
    await eventually('the end of all processes', () => commandLines().length === 0, WAIT)
    assert.ok(report().results.some(({ name, tables }) => name === 'micro' && tables[0].rows.length > 0))
    assert.deepEqual(report().skipped, ['`sweep`: the run ended before it'])
    assert.match(report().results[0].remark ?? '', /Folkmoot \d\S+ \(commit /)
  })

  test('the sweep stops at a size whose processes die, and continues in the simulator', async (t) => {
    const flags = '--only sweep --systems Folkmoot --members 12,14'
    const { exited, report } = startBench(t, flags, 'data:text/javascript,process.exit(1)')
    await exited
    assert.deepEqual(
      report().results[0].tables[0].rows.map(({ members, system }) => `${members} ${system}`),
      ['12 Folkmoot', '12 Folkmoot, simulated', '14 Folkmoot, simulated'],
    )
  })
})

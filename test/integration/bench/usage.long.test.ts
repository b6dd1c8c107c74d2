/** `npm run bench`, `stress`, `simulate` and `test` explain themselves, and start nothing with a wrong flag. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { readReport } from '../../support/report/files.ts'

const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))

const WRONG_FLAGS: Record<string, [flags: string, reason: RegExp][]> = {
  bench: [
    ['--quik', /--quik/],
    ['--only nothing', /no section nothing/],
    ['--compare package.json', /package.json is not the report.json of a run/],
    ['--members 11', /--members must be a whole number of at least 12, not 11/],
    ['--members 900000', /900000 live members need at least .* GiB of memory|need Linux/],
  ],
  stress: [
    ['--only', /--only/],
    ['--for long', /invalid duration/],
    ['--members many', /--members must be a whole number of at least 12, not many/],
    ['--members 900000', /900000 live members need at least .* GiB of memory|need Linux/],
    ['--members 20 --only churn', /--members applies only to the scenario "size"/],
  ],
  test: [
    ['--stge quick', /--stge/],
    ['--stage nothing', /the stages are .*, not nothing/],
    ['--shard 4/3', /--shard must be/],
    ['no-such-file', /no test file matches/],
  ],
  simulate: [
    ['--sead 1', /--sead/],
    ['--campaign 1..x', /--campaign must be a whole number/],
    ['--nodes 3 --scenario nothing', /no scenario nothing/],
    ['--members 1.5', /--members must be a whole number of at least 2, not 1.5/],
    ['--members 900000', /the simulator takes up to 16384 members/],
    ['--members 5 --campaign 1..2', /--members cannot be combined with --campaign/],
  ],
}

function run(script: string, flags: string, ...more: string[]) {
  const [, file] = scripts[script].split(' ')
  const options = { cwd: checkout, encoding: 'utf8', timeout: 60_000 } as const
  return spawnSync(process.execPath, [file, ...flags.split(' '), ...more], options)
}

for (const [script, cases] of Object.entries(WRONG_FLAGS)) {
  const command = script === 'test' ? 'npm test' : `npm run ${script}`
  const usage = new RegExp(`^Usage: ${command} `, 'm')

  test(`${script} prints its usage for --help`, () => {
    const { status, stdout, stderr } = run(script, '--help')
    assert.deepEqual([status, stderr], [0, ''])
    assert.match(stdout, usage)
  })

  for (const [flags, reason] of cases)
    test(`${script} rejects ${flags} with the reason and a hint`, () => {
      const { status, stdout, stderr } = run(script, flags)
      assert.deepEqual([status, stdout], [2, ''])
      const [message, ...rest] = stderr.trimEnd().split('\n')
      assert.match(message, reason)
      assert.deepEqual(rest, [`For the usage, run: ${command} -- --help`])
    })
}

test('simulate reports a kill, a lost host and a deploy for --members', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-simulate-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { status, stderr } = run('simulate', '--members 10 --repeat 2 --out', folder)
  assert.equal(status, 0, stderr)
  assert.match(stderr, /^\[3\/3\] deploy: starting$/m)
  const { results } = readReport(join(folder, 'report.json'))
  const [kill, lostHost, deploy] = results.map(({ tables }) => tables[0].rows[0])
  assert.ok(Number(kill['complete, ms']) < 1_000, JSON.stringify(kill))
  // A lost host closes no connection, so only a suspicion can end it.
  assert.ok(
    Number(lostHost['complete, ms']) > 3_000 && Number(lostHost['complete, ms']) < 15_000,
    JSON.stringify(lostHost),
  )
  assert.ok(
    Number(deploy['complete, ms']) > 0 && Number(deploy['complete, ms']) < 5_000,
    JSON.stringify(deploy),
  )
  assert.deepEqual([deploy.batches, deploy['leaves seen as failures'], deploy['false positives']], [10, 0, 0])
  assert.deepEqual(
    results.flatMap(({ summary }) => summary),
    Object.entries({ kill, 'lost-host': lostHost, deploy }).map(([scenario, row]) => ({
      scenario,
      members: 10,
      'complete, ms': row['complete, ms'],
      'false positives': 0,
    })),
  )
  const { stdout: help } = run('simulate', '--help')
  for (const { name } of results) assert.match(help, new RegExp(`^  ${name} +[A-Z]`, 'm'))
})

test('the jobs of the workflow run each file once', () => {
  const list = (shard: string) =>
    run('test', `--list --stage quick,standard,long --shard ${shard}`).stdout.trim().split('\n')
  const workflow = readFileSync(join(checkout, '.github', 'workflows', 'ci.yml'), 'utf8')
  assert.match(workflow, /\.ci\/run --all$/m)
  const shards = (/shard: \[(.*)\]/.exec(workflow)?.[1] ?? '').split(', ').map(list)
  const all = list('1/1')
  assert.deepEqual(shards.flat().sort(), all.sort())
  for (const { length } of shards)
    assert.ok(Math.abs(length - all.length / shards.length) < 1, `${length} files`)
})

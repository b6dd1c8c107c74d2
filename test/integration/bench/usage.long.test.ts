/** `npm run bench`, `stress`, `simulate` and `test` explain themselves, and start nothing with a wrong flag. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { readReport } from '../../support/report/files.ts'
import { medianOf } from '../../support/report/statistics.ts'

const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))

const WRONG_FLAGS: Record<string, [flags: string, reason: RegExp][]> = {
  bench: [
    ['--quik', /--quik/],
    ['--only nothing', /no section nothing/],
    ['--compare package.json', /package.json is not the report.json of a run/],
    ['--members 12 --compare suspicionMul=2', /did you mean suspicionMult/],
    ['--only micro --set suspicionMult=2', /need --members without --only/],
    ['--members 11', /--members must be a whole number of at least 12, not 11/],
    ['--members 900000', /900000 live members need at least .* GiB of memory|need Linux/],
  ],
  stress: [
    ['--only', /--only/],
    ['--members 12 --set suspicionMul=2', /did you mean suspicionMult/],
    ['--tries 5', /--tries applies only to the scenario "size"/],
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
    ['--members 12 --set suspicionMul=2', /did you mean suspicionMult/],
    ['--members 12 --compare loss=200%', /a loss is a share/],
    ['--seeds 1..2 --set buddy=false', /--set needs --members/],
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

function simulate(t: TestContext, flags: string, ...more: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-simulate-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { status, stdout, stderr } = run('simulate', `--members 10 ${flags}`, ...more, '--out', folder)
  assert.equal(status, 0, stderr)
  const file = join(folder, 'report.json')
  const { results, comparisons = [] } = readReport(file)
  const differences = comparisons.flatMap(({ rows }) => rows.map((row) => [row.measurement, row.difference]))
  return { folder, file, stdout, stderr, result: results[0], differences: Object.fromEntries(differences) }
}

test('simulate reports a kill, a lost host and a deploy for --members', (t) => {
  const { stderr, result } = simulate(t, '--tries 2')
  assert.match(stderr, /^\[3\/3\] deploy: starting$/m)
  const [kill, lostHost, deploy] = result.tables.map(
    ({ rows }) =>
      (column: string) =>
        Number(medianOf(rows[0][column])),
  )
  assert.ok(kill('complete, ms') < 1_000)
  // A lost host closes no connection, so only a suspicion can end it.
  assert.ok(lostHost('complete, ms') > 3_000 && lostHost('complete, ms') < 15_000)
  assert.ok(deploy('complete, ms') > 0 && deploy('complete, ms') < 5_000)
  assert.equal(deploy('leaves seen as failures'), 0)
  assert.equal(deploy('false positives'), 0)
  const { stdout: help } = run('simulate', '--help')
  for (const { title } of result.tables) assert.match(help, new RegExp(`^  ${title} +[A-Z]`, 'm'))
})

test('simulate plots one wrong entry in each list until a lost host is detected', (t) => {
  const { result } = simulate(t, '--scenario lost-host --tries 1')
  const [{ marks, series }] = result.plots
  assert.deepEqual(marks, [{ x: 0, label: 'lost-host' }])
  assert.deepEqual(series[0].points[1], { x: 0, y: 9 })
  const seconds = Number(medianOf(result.tables[0].rows[0]['complete, ms'])) / 1_000
  assert.equal(
    series[0].points
      .slice(1)
      .find(({ y }) => y === 0)
      ?.x.toFixed(3),
    seconds.toFixed(3),
  )
})

test('simulate finds that a shorter suspicion detects a lost host sooner', (t) => {
  const { differences } = simulate(t, '--scenario lost-host --compare suspicionMult=1 --set suspicionMult=8')
  assert.equal(differences['lost-host: complete, ms'], 'real: lower')
})

test('simulate finds no real difference between two runs of one configuration', (t) => {
  const { file } = simulate(t, '--scenario lost-host')
  const { differences } = simulate(t, '--scenario lost-host --seed 2 --compare', file)
  assert.deepEqual(Object.values(differences), ['within the noise', 'within the noise', 'within the noise'])
})

test('simulate adds up repeated flags, and names what differs from a saved run', (t) => {
  const flags = '--scenario lost-host --tries 1'
  const once = simulate(t, flags, '--set', 'suspicionMult=12,probeInterval=2000')
  const twice = simulate(t, flags, '--set', 'suspicionMult = 12', '--set', 'probeInterval=2s')
  assert.deepEqual(twice.result.summary, once.result.summary)
  const { stdout } = simulate(t, `${flags} --set members=8,probeInterval=2s --loss 1% --compare`, once.folder)
  assert.match(
    stdout,
    /had 10 members, `loss=0`, `suspicionMult=12`\. This run has 8 members, `loss=0.01`, the default `suspicionMult`\.$/m,
  )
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

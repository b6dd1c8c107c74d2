/** `npm run bench`, `stress`, `simulate` and `test` explain themselves, and start nothing with a wrong flag. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../support/checkout.ts'

const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))

const WRONG_FLAGS: Record<string, [flags: string, reason: RegExp][]> = {
  bench: [
    ['--quik', /--quik/],
    ['--only nothing', /no section nothing/],
    ['--compare package.json', /package.json is not the report.json of a run/],
  ],
  stress: [
    ['--only', /--only/],
    ['--for long', /invalid duration/],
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
  ],
}

function run(script: string, flags: string) {
  const [, file] = scripts[script].split(' ')
  const options = { cwd: checkout, encoding: 'utf8', timeout: 60_000 } as const
  return spawnSync(process.execPath, [file, ...flags.split(' ')], options)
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

test('the jobs of the workflow run each file of the stage `processes` once', () => {
  const list = (shard: string) =>
    run('test', `--list --stage processes --shard ${shard}`).stdout.trim().split('\n')
  const workflow = readFileSync(join(checkout, '.github', 'workflows', 'ci.yml'), 'utf8')
  const shards = [...workflow.matchAll(/stage: processes, shard: (\S+)/g)].map(([, shard]) => list(shard))
  const all = list('1/1')
  assert.deepEqual(shards.flat().sort(), all.sort())
  for (const { length } of shards) assert.ok(Math.abs(length - all.length / 3) < 1, `${length} files`)
})

/** `npm run bench`, `stress` and `simulate` explain themselves, and start nothing with a wrong flag. */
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
  const usage = new RegExp(`^Usage: npm run ${script} `, 'm')

  test(`${script} prints its usage for --help`, () => {
    const { status, stdout, stderr } = run(script, '--help')
    assert.deepEqual([status, stderr], [0, ''])
    assert.match(stdout, usage)
  })

  for (const [flags, reason] of cases)
    test(`${script} rejects ${flags} with the reason and its usage`, () => {
      const { status, stdout, stderr } = run(script, flags)
      assert.deepEqual([status, stdout], [2, ''])
      assert.match(stderr.split('\n')[0], reason)
      assert.match(stderr, usage)
      assert.doesNotMatch(stderr, /^\s+at /m)
    })
}

/** `npm run compare`: the same work on this build and on the previous release. */
import { randomInt } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { checkout } from '../../support/checkout.ts'
import type { Scope } from '../../support/servers/programs.ts'
import { Usage, wholeNumber } from '../../support/usage.ts'
import { inScope } from './builds.ts'
import { compare, FIXED_SEED, type Judged, type Row, tableOf } from './compare.ts'
import type { Mechanism } from './mechanisms/mechanism.ts'
import { MECHANISMS } from './mechanisms/mechanisms.ts'
import { lineOf, TABLE_HEAD } from './mechanisms/table.ts'
import { overloadRows } from './overload/rows.ts'
import type { Verdict } from './rule.ts'
import { simulatedRows } from './simulated/rows.ts'

const usage = new Usage(`Usage: npm run compare -- [FLAGS]

Plays the same work on this build and on the previous release, and prints one table.
The subjects "messages" and "membership" run in virtual time. The subject "overload"
needs an idle Linux machine with the servers that .ci/run installs.

  --list            prints the names of the rows
  --only PATTERN    plays the rows that match this regular expression (default: those in virtual time)
  --seed N          plays other work than the fixed seed ${FIXED_SEED}, and only reports. "fresh" draws a seed
  --histories N     how often each row is played, each time with other sizes and durations
  --package FOLDER  the checkout whose lib/ is judged (default: this one)
  --strict          ignores the list of accepted differences
  --verbose         prints the work and the figures of each history

With the fixed seed, the exit status is 1 if this build is worse, or if the machine was too busy to decide a row.

  --mechanisms      plays the incident of each mechanism with it and without it, and prints the table of
                    docs/internals/mechanisms.md. It takes --list, --only, --seed, --histories and,
                    for the rows of membership and user events, these:
  --agents          makes every second member a simulated Serf agent
  --loss PERCENT    loses this share of the datagrams`)

const flags = usage.flags({
  list: { type: 'boolean', default: false },
  only: { type: 'string' },
  seed: { type: 'string', default: String(FIXED_SEED) },
  histories: { type: 'string' },
  package: { type: 'string', default: checkout },
  strict: { type: 'boolean', default: false },
  verbose: { type: 'boolean', default: false },
  mechanisms: { type: 'boolean', default: false },
  agents: { type: 'boolean', default: false },
  loss: { type: 'string' },
})
const pattern = usage.check(
  () => new RegExp(flags.only ?? (flags.list || flags.mechanisms ? '' : '^(messages|membership)/'), 'i'),
)
const options = usage.check(() => ({
  seed: flags.seed === 'fresh' ? randomInt(FIXED_SEED + 1, 2 ** 31) : wholeNumber('seed', flags.seed, 0),
  histories: flags.histories === undefined ? undefined : wholeNumber('histories', flags.histories),
  folder: resolve(flags.package),
  isStrict: flags.strict,
  log: flags.verbose ? console.error : undefined,
}))
const lossPercent = usage.check(() =>
  flags.loss === undefined ? undefined : wholeNumber('loss', flags.loss, 0),
)
if (lossPercent !== undefined && lossPercent >= 100) usage.fail('--loss must be below 100')
if (!flags.mechanisms && (flags.agents || lossPercent !== undefined))
  usage.fail('--agents and --loss need --mechanisms')
const isDeciding = options.seed === FIXED_SEED

async function compareAll(rows: readonly Row[]): Promise<void> {
  if (!existsSync(join(options.folder, 'lib'))) usage.fail(`${options.folder} is not a built checkout`)
  const lines: Judged[] = []
  const count = (wanted: Verdict): string =>
    `${lines.filter(({ verdict }) => verdict === wanted).length} ${wanted}`
  // Ctrl-C and errors also print the rows so far.
  process.once('exit', () => {
    const verdicts: Verdict[] = ['met', 'accepted', 'undecided', 'worse']
    console.log(`${tableOf(lines)}\nSeed ${options.seed}: ${verdicts.map(count).join(', ')}`)
    if (!isDeciding) console.log(`This is only a report: the seed ${FIXED_SEED} decides.`)
  })
  for (const [i, row] of rows.entries()) {
    const judged = await compare(row, options)
    const worse = judged.filter(({ verdict }) => verdict === 'worse').map(({ figure }) => figure)
    const hasFailed = worse.length > 0 || judged.every(({ verdict }) => verdict === 'undecided')
    if (hasFailed && isDeciding) process.exitCode = 1
    console.error(
      `${i + 1} of ${rows.length}: ${row.name}${worse.length > 0 ? `, WORSE: ${worse.join(', ')}` : ''}`,
    )
    lines.push(...judged)
  }
}

async function measureAll(scope: Scope, mechanisms: readonly Mechanism[]): Promise<void> {
  // It loads the TypeScript compiler.
  const { startMeasuring } = await import('./mechanisms/measure.ts')
  const measure = startMeasuring(scope, options.seed)
  const changes = {
    ...(flags.agents && { hasAgents: true }),
    ...(lossPercent !== undefined && { loss: lossPercent / 100 }),
  }
  console.log(TABLE_HEAD)
  for (const { scene, seeds, ...row } of mechanisms)
    console.log(
      lineOf(await measure({ ...row, scene: { ...scene, ...changes }, seeds: options.histories ?? seeds })),
    )
}

async function playMatching<Named extends { name: string }>(
  all: readonly Named[],
  play: (rows: Named[]) => Promise<void>,
): Promise<void> {
  const rows = all.filter(({ name }) => pattern.test(name))
  if (rows.length === 0) usage.fail(`no row matches ${flags.only}`)
  if (flags.list) for (const { name } of rows) console.log(name)
  else await play(rows)
}

await inScope((scope) =>
  flags.mechanisms
    ? playMatching(MECHANISMS, (rows) => measureAll(scope, rows))
    : playMatching([...simulatedRows(scope), ...overloadRows(scope)], compareAll),
)

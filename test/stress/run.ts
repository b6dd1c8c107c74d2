/** `npm run stress`: real members under faults, scenario by scenario, and the verdict on each rule. */

import '../support/system-path.ts'
import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseDuration } from '../../src/util/durations.ts'
import { checkCapacity, MIN_MEMBERS } from '../support/large/capacity.ts'
import { comparisonsOf } from '../support/report/compare.ts'
import { CONFIGURATION_FLAGS, CONFIGURATION_HELP, readExperiment } from '../support/report/configurations.ts'
import { emptyReport, writeReport } from '../support/report/files.ts'
import { serfVersion } from '../support/report/machine.ts'
import { Progress } from '../support/report/progress.ts'
import { showTable, summaryTable } from '../support/report/terminal.ts'
import { folkmootVersion } from '../support/report/version.ts'
import { Usage, wholeNumber } from '../support/usage.ts'
import type { Scenario } from './pool.ts'
import {
  isInconclusive,
  isMet,
  outcomeOf,
  resultOf,
  rulesOf,
  type ScenarioResult,
  summaryOf,
} from './report.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const HEADING = {
  title: 'Folkmoot under stress',
  introduction: 'Real members meet faults, scenario by scenario. A scenario is met if all of its rules are.',
}
const NANOSECONDS = 1_000_000n
/** One scenario for each kind of stress, in about five minutes. */
const DEFAULT_SCENARIOS = ['churn', 'flood', 'partition', 'restart', 'hostile', 'messages']
/** What a scenario takes besides its faults, to start and to recover. */
const OVERHEAD_SECONDS = 10

const usage = new Usage(`Usage: npm run stress -- [FLAGS]

Without flags, it plays ${DEFAULT_SCENARIOS.join(', ')}, in about five minutes.

  --list            describes the scenarios, and names those that judge memory in long runs
  --only NAME,...   plays these scenarios
  --all             plays all soak tests, in about 40 minutes
  --for DURATION    how long the faults of each scenario last, such as 60s. It does not apply
                    to "deployment", "halves" and "rolling"
  --steps N         the number of faults in "messages", of restarts in "rolling", and of seeds in
                    "seeds", "absence" and "away"
  --seed N          the same seed gives the same faults, but machines differ
  --out FOLDER      for the report (default stress-report). It keeps the results of other scenarios
  --loopback        leaves out the scenarios that need a firewall, as without root
  --package FOLDER  the checkout whose lib/ runs, in scenarios that name this flag (default: this one)

To test your size, without root:
  --members N               plays the scenario "size": churn, a lost host and a partition among N live members
${CONFIGURATION_HELP}

The exit status is 1 if a verdict is not met, and 3 if this machine was too small for one.`)

const flags = usage.flags({
  list: { type: 'boolean', default: false },
  members: { type: 'string' },
  ...CONFIGURATION_FLAGS,
  only: { type: 'string' },
  all: { type: 'boolean', default: false },
  for: { type: 'string' },
  steps: { type: 'string' },
  seed: { type: 'string' },
  out: { type: 'string', default: join(root, 'stress-report') },
  package: { type: 'string', default: root },
  loopback: { type: 'boolean', default: false },
})
// These take a second to load, which the help and a misspelled flag do not wait for.
const { networkHere, play } = await import('./play.ts')
const { SCENARIOS, SOAK_TESTS, scenarioOf } = await import('./scenarios/index.ts')
const defaults = flags.members === undefined ? DEFAULT_SCENARIOS : ['size']
const { chosen, duration, steps, members, fixedSeed } = usage.check(() => ({
  chosen: [
    ...new Set(flags.only?.split(',').map(scenarioOf) ?? (flags.all ? SOAK_TESTS : defaults.map(scenarioOf))),
  ],
  duration: flags.for === undefined ? undefined : Number(parseDuration(flags.for) / NANOSECONDS),
  steps: flags.steps === undefined ? undefined : wholeNumber('steps', flags.steps, 1),
  members: flags.members === undefined ? undefined : wholeNumber('members', flags.members, MIN_MEMBERS),
  fixedSeed: flags.seed === undefined ? undefined : wholeNumber('seed', flags.seed, 0),
}))
const { saved, ...experiment } = usage.check(() => readExperiment(flags))
const size = { members, ...experiment }
const sizeFlags = (['members', 'set', 'compare', 'tries'] as const).filter(
  (flag) => flags[flag] !== undefined,
)
if (sizeFlags.length > 0 && !chosen.some(({ timesAt }) => timesAt !== undefined))
  usage.fail(`--${sizeFlags[0]} applies only to the scenario "size", which is not among the chosen ones`)
if (members !== undefined) usage.check(() => checkCapacity(members))

const network = flags.loopback ? 'loopback' : networkHere
const folkmoot = usage.check(() =>
  flags.package === root
    ? folkmootVersion()
    : `${folkmootVersion()}, with --package ${folkmootVersion(flags.package)}`,
)

function isPlayable({ needsFirewall }: Scenario): boolean {
  return !needsFirewall || network === 'namespaces'
}

/** The chosen scenarios that have no result, each with the reason. */
function skippedBeside(played: readonly ScenarioResult[]): string[] {
  const withoutFirewall = flags.loopback ? '--loopback leaves it out' : 'it needs root, iproute2 and nftables'
  return chosen
    .filter(({ name }) => !played.some((result) => result.name === name))
    .map((one) => `\`${one.name}\`: ${isPlayable(one) ? 'the run was interrupted' : withoutFirewall}`)
}

function list(): void {
  for (const { name, title, about, needsFirewall, duration } of SCENARIOS) {
    const facts = [
      `${duration / 1000} s`,
      needsFirewall && 'needs root',
      DEFAULT_SCENARIOS.includes(name) && 'default',
    ]
    const lines = about.match(/\S.{0,95}(?=\s|$)/g) ?? []
    const heading = `${name.padEnd(11)} ${title} (${facts.filter(Boolean).join(', ')})`
    console.log(`${[heading, ...lines].join(`\n${' '.repeat(12)}`)}\n`)
  }
}

/** Adds each result to `played` as it arrives. */
async function playAll(scenarios: readonly Scenario[], played: ScenarioResult[]): Promise<void> {
  const playable = scenarios.filter(isPlayable)
  const skipped = scenarios.filter((scenario) => !playable.includes(scenario)).map(({ name }) => name)
  if (skipped.length > 0)
    console.log(`Not played without root, iproute2 and nftables: ${skipped.join(', ')}.`)
  const progress = new Progress(
    playable.map(({ name, hasFixedDuration, duration: ownMs, timesAt }) => ({
      name,
      seconds:
        OVERHEAD_SECONDS +
        ((hasFixedDuration ? ownMs : (duration ?? ownMs)) +
          (timesAt?.(size, duration ?? ownMs).expectedMs ?? 0)) /
          1_000,
    })),
  )
  for (const scenario of playable) {
    progress.nextStep()
    const seed = fixedSeed ?? randomInt(2 ** 31)
    const result = await play(scenario, {
      seed,
      duration,
      steps,
      size,
      network,
      build: resolve(flags.package),
    })
    if (result === undefined) continue
    played.push({ ...result, folkmoot })
    progress.log(`${outcomeOf(result)}, after ${result.seconds} s`)
  }
}

/** For a POSIX shell. */
function quoted(text: string): string {
  return /^[\w=,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

function repeatCommand({ name, seed }: ScenarioResult): string {
  const options = [
    flags.for !== undefined && `--for ${flags.for}`,
    steps !== undefined && `--steps ${steps}`,
    ...(name === 'size' ? sizeFlags : []).flatMap((flag) =>
      [flags[flag] ?? []].flat().map((text) => `--${flag} ${quoted(text)}`),
    ),
    flags.loopback && '--loopback',
    flags.package !== root && `--package ${JSON.stringify(flags.package)}`,
  ]
  return [`npm run stress -- --only ${name} --seed ${seed}`, ...options.filter(Boolean)].join(' ')
}

/** Runs at the exit, so that Ctrl-C also keeps the results so far. */
function finish(played: readonly ScenarioResult[]): void {
  if (played.length === 0) return
  for (const result of played) console.log(`\n${rulesOf(result)}`)
  const failed = played.filter((result) => !isMet([result]))
  console.log(`\n${played.length - failed.length} of ${played.length} scenarios met their rules.`)
  for (const result of played.filter(isInconclusive))
    console.log(
      `The scenario ${result.name} was ${outcomeOf(result)}. Choose fewer members, or use a larger or idle machine.`,
    )
  console.log(`Folkmoot ${folkmoot}`)
  for (const line of skippedBeside(played)) console.log(`Skipped ${line}.`)
  for (const result of failed) console.log(`To repeat: ${repeatCommand(result)}`)
  save(played, flags.out)
}

/** Saves these results, and keeps those of other scenarios that the folder already has. */
function save(played: readonly ScenarioResult[], folder: string): void {
  mkdirSync(folder, { recursive: true })
  const file = join(folder, 'played.json')
  const before: ScenarioResult[] = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : []
  const order = SCENARIOS.map(({ name }) => name)
  const kept = before.filter(({ name }) => order.includes(name) && !played.some((one) => one.name === name))
  const all = [...kept, ...played].sort((a, b) => order.indexOf(a.name) - order.indexOf(b.name))
  const results = [summaryOf(all), ...all.map((one) => resultOf(scenarioOf(one.name), one))]
  writeFileSync(file, `${JSON.stringify(all, null, 1)}\n`)
  const measured = results.filter((one) => one.configurations && played.some(({ name }) => name === one.name))
  const comparisons = comparisonsOf(measured, saved)
  const report = { ...emptyReport('full'), folkmoot, results, comparisons, skipped: skippedBeside(played) }
  if (all.every(({ name }) => name === 'size')) report.serf = ''
  if (measured.length > 0)
    for (const table of comparisons.length > 0 ? comparisons : [summaryTable(report)])
      console.log(`\n${showTable(table)}`)
  console.log(`Report: ${writeReport(report, HEADING, folder)}`)
}

function exitStatusOf(played: readonly ScenarioResult[]): number {
  if (isMet(played)) return 0
  return played.length > 0 && played.every((result) => isMet([result]) || isInconclusive(result)) ? 3 : 1
}

if (flags.list) list()
else {
  if (serfVersion() === undefined && chosen.some(({ name }) => name !== 'size'))
    console.log('Folkmoot takes the places of Serf agents, since serf is not installed.')
  const played: ScenarioResult[] = []
  process.once('exit', () => finish(played))
  await playAll(chosen, played)
  process.exitCode = exitStatusOf(played)
}

/**
 * `npm run stress`: real members under faults, scenario by scenario, with one line for
 * the result of each.
 */

import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join, resolve } from 'node:path'
import { parseDuration } from '../../src/util/durations.ts'
import { machine, serfVersion } from '../harness/report/machine.ts'
import { page, showTable } from '../harness/report/markdown.ts'
import type { Report } from '../harness/report/report.ts'
import { svg } from '../harness/report/svg.ts'
import { Usage, wholeNumber } from '../harness/usage.ts'
import { networkHere, play } from './play.ts'
import type { Scenario } from './pool.ts'
import { isMet, lineOf, resultOf, type ScenarioResult, summaryOf } from './report.ts'
import { SCENARIOS, scenarioOf } from './scenarios/index.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const HEADING = {
  title: 'Folkmoot under stress',
  introduction:
    'Members of Folkmoot and Serf agents, each in a process. A scenario is met if all of its verdicts are.',
}
const NANOSECONDS = 1_000_000n

const usage = new Usage(`Usage: npm run stress -- [FLAGS]

  --list            describes the scenarios, and names those that judge memory in long runs
  --only NAME,...   plays only these scenarios. All together take about half an hour
  --for DURATION    how long the faults of each scenario last, such as 60s. Partitions have a fixed
                    length. The scenario "everything" judges memory from 40m on
  --steps N         the number of faults in "messages", and of restarts in "rolling"
  --seed N          the same seed gives the same faults, but machines differ
  --out FOLDER      for the report (default stress-report). It keeps the results of other scenarios
  --loopback        leaves out the scenarios that need a firewall, as without root
  --package FOLDER  the checkout whose lib/ runs, in scenarios that name this flag (default: this one)

The exit status is 1 if a verdict is not met.`)

const flags = usage.flags({
  list: { type: 'boolean', default: false },
  only: { type: 'string' },
  for: { type: 'string' },
  steps: { type: 'string' },
  seed: { type: 'string' },
  out: { type: 'string', default: join(root, 'stress-report') },
  package: { type: 'string', default: root },
  loopback: { type: 'boolean', default: false },
})
const { chosen, duration, steps, fixedSeed } = usage.check(() => ({
  chosen: flags.only?.split(',').map(scenarioOf) ?? SCENARIOS,
  duration: flags.for === undefined ? undefined : Number(parseDuration(flags.for) / NANOSECONDS),
  steps: flags.steps === undefined ? undefined : wholeNumber('steps', flags.steps, 1),
  fixedSeed: flags.seed === undefined ? undefined : wholeNumber('seed', flags.seed, 0),
}))

function list(): void {
  for (const { name, title, about, needsFirewall, duration } of SCENARIOS) {
    const root = needsFirewall ? ', needs root' : ''
    console.log(`${name.padEnd(10)}  ${title} (${duration / 1000} s${root})\n            ${about}`)
  }
}

async function playAll(scenarios: readonly Scenario[]): Promise<ScenarioResult[]> {
  const network = flags.loopback ? 'loopback' : networkHere
  const all: ScenarioResult[] = []
  for (const scenario of scenarios) {
    const seed = fixedSeed ?? randomInt(2 ** 31)
    const played = await play(scenario, { seed, duration, steps, network, build: resolve(flags.package) })
    if (played === undefined) {
      console.log(`${scenario.name.padEnd(10)} *** NOT PLAYED: no root, \`ip netns\` or \`nft\` here ***`)
      continue
    }
    console.log(lineOf(played))
    all.push(played)
  }
  return all
}

/** Saves these results, and keeps those of other scenarios that the folder already has. */
function save(played: readonly ScenarioResult[], folder: string): void {
  mkdirSync(folder, { recursive: true })
  const file = join(folder, 'played.json')
  const before: ScenarioResult[] = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : []
  const kept = before.filter(({ name }) => !played.some((one) => one.name === name))
  const order = SCENARIOS.map(({ name }) => name)
  const all = [...kept, ...played].sort((a, b) => order.indexOf(a.name) - order.indexOf(b.name))
  const report: Report = {
    machine: machine(),
    node: process.version,
    serf: serfVersion() ?? 'no serf',
    day: new Date().toISOString().slice(0, 10),
    size: 'full',
    results: [
      { ...summaryOf(all), load: Math.round(loadavg()[0]) },
      ...all.map((one) => resultOf(scenarioOf(one.name), one)),
    ],
  }
  writeFileSync(file, `${JSON.stringify(all, null, 1)}\n`)
  writeFileSync(join(folder, 'report.json'), `${JSON.stringify(report, null, 1)}\n`)
  writeFileSync(join(folder, 'report.md'), page(report, HEADING))
  for (const plot of report.results.flatMap(({ plots }) => plots))
    writeFileSync(join(folder, `${plot.name}.svg`), svg(plot))
  console.log(join(folder, 'report.md'))
}

if (flags.list) list()
else {
  if (serfVersion() === undefined)
    console.log('*** NO serf ON THIS MACHINE: members of Folkmoot take the places of Serf agents ***')
  const played = await playAll(chosen)
  for (const table of summaryOf(played).tables) console.log(`\n${showTable(table)}`)
  save(played, flags.out)
  process.exitCode = isMet(played) ? 0 : 1
}

/**
 * `npm run stress`: real members under faults, scenario by scenario, with one line for
 * the result of each.
 *
 *     npm run stress -- [--list] [--only NAME,...] [--for 60s] [--seed N] [--out FOLDER] [--loopback]
 *                       [--package FOLDER]
 *
 * `--for` is how long the faults of each scenario last. Starting and recovering take some more
 * time. Without it all scenarios together take about twenty minutes. Partitions have a fixed
 * length. `everything` repeats its faults in rounds, and judges memory from forty minutes on:
 * `--only everything --for 1h`. `--list` names the other scenarios that judge memory in long runs.
 * The same seed gives the same faults, but machines differ.
 *
 * `--out` is the folder for the report (default `stress-report`, which git ignores). It
 * keeps the results of scenarios that are not played this time. The status is 1 if a verdict
 * is not met. Without root there is no firewall, and scenarios that need one are left out,
 * as with `--loopback`.
 *
 * `--package` is the checkout whose `lib/` the scenario `service` packs and runs, such as that of an
 * earlier release. The default is this one.
 */
import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseDuration } from '../../src/util/durations.ts'
import { machine, serfVersion } from '../harness/report/machine.ts'
import { page, showTable } from '../harness/report/markdown.ts'
import type { Report } from '../harness/report/report.ts'
import { svg } from '../harness/report/svg.ts'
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

const { values: flags } = parseArgs({
  options: {
    list: { type: 'boolean', default: false },
    only: { type: 'string' },
    for: { type: 'string' },
    seed: { type: 'string' },
    out: { type: 'string', default: join(root, 'stress-report') },
    package: { type: 'string', default: root },
    loopback: { type: 'boolean', default: false },
  },
})

function chosen(): readonly Scenario[] {
  return flags.only === undefined ? SCENARIOS : flags.only.split(',').map(scenarioOf)
}

function list(): void {
  for (const { name, title, about, needsFirewall, duration } of SCENARIOS) {
    const root = needsFirewall ? ', needs root' : ''
    console.log(`${name.padEnd(10)}  ${title} (${duration / 1000} s${root})\n            ${about}`)
  }
}

async function playAll(scenarios: readonly Scenario[]): Promise<ScenarioResult[]> {
  const network = flags.loopback ? 'loopback' : networkHere
  const duration = flags.for === undefined ? undefined : Number(parseDuration(flags.for) / NANOSECONDS)
  const all: ScenarioResult[] = []
  for (const scenario of scenarios) {
    const seed = flags.seed === undefined ? randomInt(2 ** 31) : Number(flags.seed)
    const played = await play(scenario, { seed, duration, network, build: resolve(flags.package) })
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
  const played = await playAll(chosen())
  for (const table of summaryOf(played).tables) console.log(`\n${showTable(table)}`)
  save(played, flags.out)
  process.exitCode = isMet(played) ? 0 : 1
}

/** `npm run simulate`: plays scenarios of the simulator, or measures a simulated cluster. */

import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { MIN_TRIES } from '../test/support/report/compare.ts'
import { CONFIGURATION_FLAGS, CONFIGURATION_HELP } from '../test/support/report/configurations.ts'
import {
  parse,
  play,
  print,
  type Scenario,
  ScenarioFailed,
  SMALL_POOLS,
  scenarioOf,
  shrink,
} from '../test/support/simulated/simulator.ts'
import { Usage, wholeNumber } from '../test/support/usage.ts'
import { runCampaign } from './simulated/campaign.ts'
import { ABOUT } from './simulated/figures.ts'
import { runPool } from './simulated/measure.ts'

/** Scenarios that have failed, each with the invariant that it broke. */
const KEPT = join(import.meta.dirname, '..', '..', 'test', 'simulator', 'campaign', 'known-failures.jsonl')

const REPORT_FOLDER = join(import.meta.dirname, '..', '..', 'bench', 'results', 'local', 'simulated')
const DEFAULT_SCENARIOS = 'kill,lost-host,deploy'

function helpLines([name, about]: [string, string]): string {
  return `  ${name.padEnd(10)}  ${about.match(/\S.{0,85}(?=\s|$)/g)?.join(`\n${' '.repeat(14)}`)}`
}

const usage = new Usage(`Usage: npm run simulate -- FLAGS

Measure a cluster of your size, in virtual time.
  --members N               the number of members
  --scenario NAME,...       the scenarios below (default ${DEFAULT_SCENARIOS})
  --loss 2%                 the share of lost packets
  --profile NAME            lan (default), wan or local
${CONFIGURATION_HELP}
                            The default is ${MIN_TRIES}, and --repeat is another name.
                            --set and --compare also take members and loss
  --seed N                  another seed gives other tries
  --out FOLDER              for the report (default bench/results/local/simulated)
  --json FILE, --svg FILE   writes the results, or a plot
  --nodes N                 like --members N --scenario kill --tries 10, with a report only for --out

${Object.entries(ABOUT).map(helpLines).join('\n')}

Play random scenarios in small clusters. One that fails is shrunk, and printed with the line that repeats it.
  --seed N, --seeds A..B    plays the scenarios of these seeds
  --replay 'LINE'           repeats a printed scenario
  --campaign A..B           plays many seeds on all cores, and counts the rules that they break
  --most M                  with up to M members
  --as-is                   does not shrink
  --keep                    makes a failure a test, in test/simulator/campaign/known-failures.jsonl`)

const values = usage.flags({
  replay: { type: 'string' },
  seed: { type: 'string' },
  seeds: { type: 'string' },
  campaign: { type: 'string' },
  most: { type: 'string', default: String(SMALL_POOLS.most) },
  'as-is': { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
  members: { type: 'string' },
  out: { type: 'string' },
  nodes: { type: 'string' },
  loss: { type: 'string', default: '0%' },
  profile: { type: 'string' },
  scenario: { type: 'string' },
  repeat: { type: 'string' },
  ...CONFIGURATION_FLAGS,
  json: { type: 'string' },
  svg: { type: 'string' },
})
const most = usage.check(() => wholeNumber('most', values.most))

/** `A..B`, or one seed. */
function seedRange(flag: string, text: string): [first: number, last: number] {
  const [first, last = first] = usage.check(() => text.split('..').map((seed) => wholeNumber(flag, seed, 0)))
  return first <= last ? [first, last] : usage.fail(`--${flag} ${text} has no seed`)
}

function failureOf(scenario: Scenario): ScenarioFailed | undefined {
  try {
    play(scenario)
    return undefined
  } catch (error) {
    if (error instanceof ScenarioFailed) return error
    throw error
  }
}

function judge(scenario: Scenario): 'holds' | 'fails' {
  const failure = failureOf(scenario)
  if (failure === undefined) return 'holds'
  const least = values['as-is']
    ? scenario
    : shrink(scenario, (candidate) => failureOf(candidate)?.rule === failure.rule)
  console.log(`seed ${scenario.seed}: ${(failureOf(least) ?? failure).message}`)
  if (values.keep)
    appendFileSync(KEPT, `${JSON.stringify({ rule: failure.rule, scenario: JSON.parse(print(least)) })}\n`)
  return 'fails'
}

function* wanted(): Generator<Scenario> {
  const bounds = { least: SMALL_POOLS.least, most }
  const { replay } = values
  if (replay !== undefined) yield usage.check(() => parse(replay))
  const seeds = values.seeds ?? values.seed
  if (seeds === undefined) return
  const [first, last] = seedRange(values.seeds === undefined ? 'seed' : 'seeds', seeds)
  for (let seed = first; seed <= last; seed++) yield scenarioOf(seed, bounds)
}

function playAll(): void {
  let [held, failed] = [0, 0]
  for (const scenario of wanted()) {
    if (judge(scenario) === 'holds') held += 1
    else failed += 1
  }
  if (held + failed === 0) usage.fail('nothing to play')
  console.log(`${held} held, ${failed} failed`)
  process.exitCode = failed === 0 ? 0 : 1
}

const { members, nodes, campaign, scenario, repeat, tries = repeat, seed = '1', out } = values
const unused = (['set', 'compare', 'profile'] as const).find((flag) => values[flag] !== undefined)
if (unused !== undefined && members === undefined && (nodes === undefined || campaign !== undefined))
  usage.fail(`--${unused} needs --members, since random scenarios choose their own options`)
if (members !== undefined) {
  const other = (['nodes', 'campaign', 'seeds', 'replay'] as const).find((flag) => values[flag] !== undefined)
  if (other !== undefined) usage.fail(`--members cannot be combined with --${other}`)
  const chosen = {
    scenario: scenario ?? DEFAULT_SCENARIOS,
    tries: tries ?? String(MIN_TRIES),
    out: out ?? REPORT_FOLDER,
  }
  await runPool({ ...values, ...chosen, members, seed }, usage)
} else if (campaign !== undefined)
  process.exitCode = (await runCampaign(...seedRange('campaign', campaign), most)) ? 0 : 1
else if (nodes !== undefined)
  await runPool(
    { ...values, members: nodes, scenario: scenario ?? 'kill', tries: tries ?? '10', seed },
    usage,
  )
else playAll()

/**
 * Measures a cluster in virtual time:
 *
 *     npm run simulate -- --nodes 1000 --loss 2% --profile lan --scenario kill [--repeat 10] [--seed 1] [--set probeInterval=500,gossipNodes=4]
 *                         [--compare loss=25%,suspicionMult=6] [--json FILE] [--svg FILE]
 *
 *     scenario   what happens repeatedly                    what is measured
 *     event      a member sends a user event                the time until half, 99% and all have received it
 *     query      a member asks a query                      the time until it has the answers of all
 *     tags       a member gets new tags                     the time until all know them
 *     join       a member joins                             the time until all know it
 *     kill       a member is killed, and restarts           the time until the first suspicion, and the first and last failure
 *     kill-most  four of five are killed at once            the time until the others know all deaths
 *     silence    the hosts of four of five vanish           the same
 *     load       events at 0, 1, 10, 1,000 and 5,000        the shares that arrive within 100 ms, and at all
 *                a second
 *     blocked    an eighth of all can neither send nor      the number of healthy members that are declared dead, and by whom
 *                receive for 8.2 s, for a minute
 *
 * All scenarios also report false positives, and the packets and bytes per member and second.
 * `--compare` measures once more with some settings changed, and prints both.
 */

import { writeFileSync } from 'node:fs'
import type { Profile } from '../../src/options/defaults.ts'
import type { ClusterOptions } from '../../src/options/options.ts'
import type { Table } from '../../test/support/report/report.ts'
import { quantile } from '../../test/support/report/statistics.ts'
import { svg } from '../../test/support/report/svg.ts'
import { showTable } from '../../test/support/report/terminal.ts'
import {
  deathsKnown,
  eventsArrived,
  joinKnown,
  queryAnswered,
  type Tries,
  tagsKnown,
} from '../../test/support/simulated/convergence.ts'
import { detection } from '../../test/support/simulated/detection.ts'
import { interval } from '../../test/support/simulated/lifeguard.ts'
import type { Step } from '../../test/support/simulated/pool.ts'
import { spread } from '../../test/support/simulated/spread.ts'
import { type Usage, wholeNumber } from '../../test/support/usage.ts'

export interface PoolFlags {
  nodes: string
  loss: string
  profile: string
  scenario: string
  repeat: string
  seed: string
  set?: string
  compare?: string
  json?: string
  svg?: string
}

interface Setting {
  nodes: number
  loss: number
  repeat: number
  seed: number
  options: ClusterOptions
}

interface Measured {
  rows: Record<string, number>[]
  curve: Step[]
}

/** Events a second, and for how many seconds they are sent. */
const LOADS = [
  [0, 30],
  [1, 30],
  [10, 10],
  [1_000, 15],
  [5_000, 4],
] as const

function triesOf({ nodes, ...setting }: Setting): Tries {
  return { members: nodes, ...setting }
}

/** A scenario that repeats one thing, and measures the time until it is known to all. */
function timed(run: (tries: Tries) => number[]): (setting: Setting) => Measured {
  return (setting) => {
    const times = run(triesOf(setting))
    const row = { members: setting.nodes, tries: times.length, ...medianAnd95(times) }
    return { rows: [row], curve: [] }
  }
}

function medianAnd95(times: readonly number[]): Record<string, number> {
  return { 'all ms': quantile(times, 0.5), 'all ms, 95%': quantile(times, 0.95) }
}

const mostOf = ({ members }: Tries) => Math.floor((members * 4) / 5)

const SCENARIOS: Record<string, (setting: Setting) => Measured> = {
  event({ nodes, loss, repeat, seed, options }) {
    const { curve, events, members, half, most, all, allP95, missed, datagrams, bytes } = spread({
      seed,
      members: nodes,
      loss,
      events: repeat,
      options,
    })
    const times = { 'half ms': half, '99% ms': most, 'all ms': all, 'all ms, 95%': allP95 }
    const traffic = { 'messages/s': datagrams, 'bytes/s': bytes }
    return { rows: [{ members, events, ...times, 'missed by gossip': missed, ...traffic }], curve }
  },
  query: timed(queryAnswered),
  tags: timed(tagsKnown),
  join: timed(joinKnown),
  'kill-most': timed((tries) => deathsKnown(tries, mostOf(tries), 'killed')),
  silence: timed((tries) => deathsKnown(tries, mostOf(tries), 'silent')),
  load(setting) {
    const rows = LOADS.map(([rate, seconds]) => {
      const { soon, ever, datagrams, bytes } = eventsArrived(triesOf(setting), rate, seconds)
      const arrived = { '% within 100 ms': 100 * soon, '% in all': 100 * ever }
      return { 'events/s': rate, ...arrived, 'messages/s': datagrams, 'bytes/s': bytes }
    })
    return { rows, curve: [] }
  },
  kill({ nodes, loss, repeat, seed, options }) {
    const found = detection({ seed, members: nodes, loss, kills: repeat, options })
    const times = {
      'suspected ms': found.silent,
      'first failed ms': found.firstFailed,
      'all failed ms': found.allFailed,
      'all failed ms, 95%': found.allFailedP95,
      'all failed ms, 99%': found.allFailedP99,
    }
    const row = {
      members: nodes,
      kills: repeat,
      ...times,
      'false positives': found.falsePositives,
      'messages/s': found.datagrams,
      'bytes/s': found.bytes,
    }
    return { rows: [row], curve: found.curve }
  },
  blocked({ nodes, loss, seed, options }) {
    const anomalies = { concurrent: Math.max(1, nodes >> 3), lasting: 8_200, pausing: 64, length: 60_000 }
    const found = interval({ seed, members: nodes, loss, options, anomalies })
    const memberSeconds = nodes * 60
    const row = {
      members: nodes,
      blocked: anomalies.concurrent,
      'false positives': found.all,
      'at healthy members': found.atHealthy,
      'messages/s': found.datagrams / memberSeconds,
      'bytes/s': found.bytes / memberSeconds,
    }
    return { rows: [row], curve: [] }
  },
}

export const POOL_SCENARIOS = Object.keys(SCENARIOS)

export function runPool(flags: PoolFlags, usage: Usage): void {
  if (!POOL_SCENARIOS.includes(flags.scenario)) usage.fail(`no scenario ${flags.scenario}`)
  const scenario = SCENARIOS[flags.scenario]
  const first = usage.check(() => settingOf(flags))
  const second = usage.check(() => (flags.compare === undefined ? [] : [changed(first, flags.compare)]))
  const found = [first, ...second].map((setting) => scenario(setting))
  const labels = ['as said', flags.compare ?? '']
  const table: Table = {
    title: `${flags.scenario}: ${flags.nodes} members, ${flags.profile}, ${flags.loss} of the datagrams lost, seed ${flags.seed}`,
    rows: found.flatMap(({ rows }, i) =>
      rows.map((row) => (second.length === 0 ? row : { setting: labels[i], ...row })),
    ),
    note: 'Virtual time; medians where a number is of many. Messages are datagrams sent, bytes are theirs and those of streams, by member.',
  }
  console.log(showTable(table))
  if (flags.json !== undefined) writeFileSync(flags.json, `${JSON.stringify({ flags, found }, null, 2)}\n`)
  if (flags.svg !== undefined) writeFileSync(flags.svg, drawn(flags, found, labels))
}

function drawn(flags: PoolFlags, found: Measured[], labels: string[]): string {
  return svg({
    name: flags.scenario,
    title: `Who knows, ${flags.scenario}: ${flags.nodes} members`,
    x: { label: 'milliseconds', scale: 'linear' },
    y: { label: 'share of the members, %', scale: 'linear' },
    series: found.map(({ curve }, i) => ({
      name: labels[i],
      points: curve.map(({ at, share }) => ({ x: at, y: share * 100 })),
    })),
  })
}

function settingOf(flags: PoolFlags): Setting {
  const profile = profileOf(flags.profile)
  const setting = {
    nodes: wholeNumber('nodes', flags.nodes),
    loss: shareOf(flags.loss),
    repeat: wholeNumber('repeat', flags.repeat),
    seed: wholeNumber('seed', flags.seed),
    options: { profile },
  }
  return flags.set === undefined ? setting : changed(setting, flags.set)
}

/**
 * The setting with the changes `name=value,...`: loss, nodes, or any option with a
 * number, true or false.
 */
function changed(setting: Setting, changes: string): Setting {
  const next = { ...setting, options: { ...setting.options } }
  for (const change of changes.split(',')) {
    const [name, value = ''] = change.split('=')
    if (name === 'loss') next.loss = shareOf(value)
    else if (name === 'nodes') next.nodes = wholeNumber(name, value)
    else if (name === 'profile') next.options.profile = profileOf(value)
    else Object.assign(next.options, { [name]: value === 'true' || (value !== 'false' && Number(value)) })
  }
  return next
}

function profileOf(text: string): Profile {
  if (text === 'lan' || text === 'wan' || text === 'local') return text
  throw new Error(`no profile ${text}; there are lan, wan, local`)
}

/** `2%` or `0.02`. */
function shareOf(text: string): number {
  const value = text.endsWith('%') ? Number(text.slice(0, -1)) / 100 : Number(text)
  if (value >= 0 && value < 1) return value
  throw new Error(`a loss is a share from 0 to below 1 or a percentage, not ${text}`)
}

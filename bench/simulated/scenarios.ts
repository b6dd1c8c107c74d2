/**
 * Plays scenarios in a simulated cluster of one size: `node --expose-gc scenarios.js ORDER` prints
 * their outcomes. Each cluster has its own process, so that its memory and CPU time can be measured.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { heldBytes, ownCpuMs } from '../../test/support/processes/process-cost.ts'
import { median } from '../../test/support/report/statistics.ts'
import { type Incident, playIncident } from '../../test/support/simulated/incidents/incidents.ts'
import { PoolFleet } from '../../test/support/simulated/incidents/pool-fleet.ts'
import { Meter } from '../../test/support/simulated/pool.ts'

export interface ScaleOrder {
  members: number
  /** `Serf`: broadcasts wait for gossip intervals. */
  timing: 'Folkmoot' | 'Serf'
  /** Played in this order, in one cluster. */
  scenarios: readonly Scenario[]
  tries: number
}

export interface Outcome {
  scenario: Scenario
  /** Virtual milliseconds until every member has the result; the median of all tries. */
  durationMs: number
  /** For each member and virtual second of the scenario. */
  datagrams: number
  bytes: number
  falsePositives: number
  /** Of the simulation. */
  cpuSeconds: number
}

export interface Scale {
  outcomes: Outcome[]
  /** What one simulated member keeps for each other member. */
  bytesPerEntry: number
  /** Of the whole process, including the start. */
  cpuSeconds: number
  peakBytes: number
}

export const SEED = 7
const REST_MS = 5_000
/** Traffic is counted for at least this time, so that it includes the late sends of a broadcast. */
const MIN_WINDOW_MS = 1_000

/** The incident of each scenario besides `rest`, by its name in the reports. */
const INCIDENTS = {
  event: 'event',
  query: 'query',
  join: 'join',
  kill: 'crash',
  'rack killed': 'rack-crashes',
  'rack unreachable': 'rack-lost',
  'rolling restart': 'rolling-restart',
  partition: 'halves-part',
  healing: 'heal',
} satisfies Record<string, Incident>

export type Scenario = 'rest' | keyof typeof INCIDENTS

async function play(fleet: PoolFleet, scenario: Scenario, tries: number): Promise<Outcome> {
  const [cpuBefore, meter] = [ownCpuMs(), new Meter(fleet)]
  fleet.falseReports = 0
  const times: number[] = []
  if (scenario === 'rest') {
    await fleet.advance(REST_MS)
    times.push(REST_MS)
  } else
    for (let i = 0; i < tries; i++) {
      const startedAt = fleet.now
      times.push(await playIncident(fleet, INCIDENTS[scenario]))
      await fleet.advance(Math.max(0, startedAt + MIN_WINDOW_MS - fleet.now))
    }
  const cost = { ...meter.read(), cpuSeconds: (ownCpuMs() - cpuBefore) / 1_000 }
  return { scenario, durationMs: median(times), falsePositives: fleet.falseReports, ...cost }
}

async function scale({ members, timing, scenarios, tries }: ScaleOrder): Promise<Scale> {
  const used = () => heldBytes(() => globalThis.gc?.())
  const before = used()
  const fleet = PoolFleet.atRest({
    members,
    seed: SEED,
    options: timing === 'Serf' ? { extraGossipRounds: 0 } : {},
  })
  const bytesPerEntry = (used() - before) / members ** 2
  const outcomes: Outcome[] = []
  for (const scenario of scenarios) outcomes.push(await play(fleet, scenario, tries))
  return {
    outcomes,
    bytesPerEntry,
    cpuSeconds: ownCpuMs() / 1_000,
    peakBytes: process.resourceUsage().maxRSS * 1_024,
  }
}

export async function simulate(order: ScaleOrder): Promise<Scale> {
  const args = ['--expose-gc', '--max-old-space-size=8192', import.meta.filename, JSON.stringify(order)]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  // JSON has no Infinity, so null stands for what never finished.
  return JSON.parse(stdout, (_key, value) => value ?? Number.POSITIVE_INFINITY)
}

if (process.argv[1] === import.meta.filename)
  console.log(JSON.stringify(await scale(JSON.parse(process.argv[2]))))

/** The simulator compared with real processes, with and without packet loss. */
import { fileURLToPath } from 'node:url'
import type { ClusterOptions } from '../../src/options/options.ts'
import { hasOwnNetwork, runInOwnNetwork } from '../../test/harness/processes/own-network.ts'
import { serfVersion } from '../../test/harness/report/machine.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Table,
} from '../../test/harness/report/report.ts'
import { detection } from '../../test/harness/simulated/detection.ts'
import { spread } from '../../test/harness/simulated/spread.ts'
import type { LossyOrder, LossyTimes } from '../simulated/real-counterpart.ts'

const PROGRAM = fileURLToPath(new URL('../simulated/real-counterpart.js', import.meta.url))
const FULL = { members: 16, events: 40, deaths: 15, simulatedRuns: 200, losses: [0, 0.2] }
const QUICK = { members: 4, events: 3, deaths: 1, simulatedRuns: 5, losses: [0.2] }
const MAX_DIFFERENCE = 0.2
/** The simulator counts no time for computing, which dominates the shortest times. */
const COMPUTING_MS = 50

const KINDS: readonly [LossyOrder['kind'], ClusterOptions][] = [
  ['Folkmoot', {}],
  // Serf's timing: no extra rounds of gossip, and probes alone detect failures.
  ['serf agent', { extraGossipRounds: 0, restartGrace: 3_600_000 }],
]

function simulated({ members, loss }: LossyOrder, runs: number, options: ClusterOptions): LossyTimes {
  const { half, all } = spread({ seed: 1, members, loss, events: runs, options })
  const { firstFailed, allFailed } = detection({ seed: 1, members, loss, kills: runs, options })
  return {
    'event to half': half,
    'event to all': all,
    'first detection': firstFailed,
    'detected by all': allFailed,
  }
}

async function run({ size, log }: Context): Promise<Result> {
  if (!hasOwnNetwork() || serfVersion() === undefined) throw new Error('it needs root, ip, nft and serf')
  const { losses, simulatedRuns, ...plan } = size === 'quick' ? QUICK : FULL
  const rows: Table['rows'] = []
  const aims: Aim[] = []
  for (const loss of losses)
    for (const [kind, options] of KINDS) {
      const where = `${kind}, ${loss * 100}% loss`
      log(`reality: ${where}`)
      const order: LossyOrder = { ...plan, kind, loss }
      const real: Record<string, number> = JSON.parse(await runInOwnNetwork(PROGRAM, [JSON.stringify(order)]))
      for (const [figure, ms] of Object.entries(simulated(order, simulatedRuns, options))) {
        rows.push({ figure: `${where}: ${figure}`, 'real, ms': real[figure], 'simulated, ms': ms })
        const isClose = Math.abs(real[figure] - ms) <= Math.max(MAX_DIFFERENCE * ms, COMPUTING_MS)
        const measured = `${Math.round(real[figure])} ms, simulated ${Math.round(ms)} ms`
        aims.push(aim(`${where}: ${figure} within 20% or 50 ms of the simulation`, measured, isClose))
      }
    }
  const title = 'The simulator compared with real processes'
  return {
    name: 'reality',
    title,
    method: `${plan.members} processes in a network namespace, in which nft drops datagrams.`,
    tables: [{ title, rows, note: 'Medians. They need an idle machine.' }],
    plots: [],
    aims,
  }
}

export const simulatorValidation: Section = { name: 'reality', run }

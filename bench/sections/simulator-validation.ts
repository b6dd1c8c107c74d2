/** The simulator compared with real processes, with and without packet loss. */
import { fileURLToPath } from 'node:url'
import type { ClusterOptions } from '../../src/options/options.ts'
import { runInOwnNetwork } from '../../test/support/processes/own-network.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { detection } from '../../test/support/simulated/detection.ts'
import { spread } from '../../test/support/simulated/spread.ts'
import type { LossyOrder, LossyTimes } from '../simulated/real-counterpart.ts'

const PROGRAM = fileURLToPath(new URL('../simulated/real-counterpart.js', import.meta.url))
const FULL = { members: 16, events: 40, deaths: 15, simulatedRuns: 200, losses: [0, 0.2] }
const QUICK = { members: 4, events: 3, deaths: 1, simulatedRuns: 5, losses: [0.2] }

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

export async function run({ size, log }: Context): Promise<SectionResult> {
  const { losses, simulatedRuns, ...plan } = size === 'quick' ? QUICK : FULL
  const rows: Table['rows'] = []
  for (const loss of losses)
    for (const [kind, options] of KINDS) {
      const where = `${kind}, ${loss * 100}% loss`
      log(`${where}`)
      const order: LossyOrder = { ...plan, kind, loss }
      const real: Record<string, number> = JSON.parse(await runInOwnNetwork(PROGRAM, [JSON.stringify(order)]))
      for (const [figure, ms] of Object.entries(simulated(order, simulatedRuns, options))) {
        rows.push({ figure: `${where}: ${figure}`, 'real, ms': real[figure], 'simulated, ms': ms })
      }
    }
  const title = 'The simulator compared with real processes'
  return {
    title,
    method: `${plan.members} processes in a network namespace, in which nft drops datagrams.`,
    tables: [
      { title, rows, note: 'Medians. The simulator counts no CPU time, which dominates the shortest times.' },
    ],
    plots: [],
  }
}

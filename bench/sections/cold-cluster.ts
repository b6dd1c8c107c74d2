/**
 * Clusters of real processes, one of Folkmoot members and one of Serf agents: the time until all
 * list each other, and the cost of an idle member. Each cluster has its own network namespace.
 */
import { hasOwnNetwork } from '../../test/support/processes/own-network.ts'
import { serfVersion } from '../../test/support/report/machine.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { type Trial, trial } from '../members/cold-cluster.ts'
import type { MemberKind } from '../members/process-cluster.ts'
import { entrantsOf, Schedule } from '../schedule.ts'

const FULL = { count: 30, settleMs: 10_000, restMs: 30_000 }
const QUICK = { count: 5, settleMs: 1_000, restMs: 2_000 }

function table(trials: readonly (Trial & { label: string })[]): Table {
  return {
    title: 'Forming a cluster, and at rest',
    rows: trials.map(({ count, label, formed, cpu, datagrams, bytes, memory }) => ({
      members: `${count}, ${label}`,
      'formed after, ms': formed[count - 1] ?? Number.POSITIVE_INFINITY,
      'CPU s a minute': cpu,
      'datagrams sent a second': datagrams / 60,
      'bytes a minute': bytes,
      'MiB a process': memory,
    })),
    note: 'CPU and memory are medians of the members. Datagrams and bytes are the kernel’s counts for the namespace, divided by the members.',
  }
}

export async function run({ size, twice, log }: Context): Promise<SectionResult> {
  const scope = size === 'quick' ? QUICK : FULL
  const kinds: MemberKind[] = serfVersion() === undefined ? ['Folkmoot'] : ['Folkmoot', 'serf agent']
  const measured = await new Schedule(entrantsOf(kinds, twice)).run(1, ({ system, label }) => {
    log(`${scope.count} of ${label}`)
    return trial({ kind: system, ...scope })
  })
  const trials = measured.map(({ label, samples: [one] }) => ({ ...one, label }))
  const limit = hasOwnNetwork() ? '' : ' Traffic was not counted, because namespaces are not available.'
  return {
    title: 'A cluster of cold processes',
    method: `All members start alone with the LAN profile, then join the first one concurrently. ${scope.settleMs / 1000} s later, CPU time and traffic are measured for ${scope.restMs / 1000} s.${limit}`,
    tables: [table(trials)],
    plots: [],
  }
}

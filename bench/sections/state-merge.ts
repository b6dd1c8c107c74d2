/**
 * The join of a large cluster: one new process merges the state of 1,000, 10,000 and 100,000
 * fake members, for Folkmoot and Serf in turn. Measured are the memory, and the processor time
 * per member until the application lists all.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { MeasuredMember } from '../../test/support/measured/measured-member.ts'
import { hasSerfLibrary, startSerf } from '../../test/support/measured/serf-library-process.ts'
import { cpuOf, memoryOf, resetPeak } from '../../test/support/processes/process-cost.ts'
import type { Context, Plot, SectionResult } from '../../test/support/report/report.ts'
import {
  formatNumber,
  pairOfSeries,
  type Runs,
  ratios,
  spreadOf,
  valuesOf,
} from '../../test/support/report/statistics.ts'
import { Peer } from '../load/process.ts'
import { FolkmootProcess } from '../members/folkmoot-process.ts'
import { againLabel, entrantsOf, runsOf, Schedule } from '../schedule.ts'

const SIZES = [1_000, 10_000, 100_000]
const QUICK_SIZES = [10_000]
/** The pauses after the start and after the join, until the process is at rest. */
const PAUSE = 1_000
const PAUSE_AFTER_JOIN = 1_500
/**
 * The push/pulls without news have so many members together. The first ones are not measured, since
 * V8 compiles their code.
 */
const MEMBERS_TO_WARM_UP = 100_000
const MEMBERS_TO_MEASURE = 50_000
/** The least number of either. */
const FEWEST = 3

interface Measured {
  wall: number
  cpu: number
  peak: number
  settled: number
  /**
   * The processor time of one more push/pull without news, as members have it every 30 s. V8 has
   * compiled the code by then.
   */
  again: number
}

async function join(member: MeasuredMember, size: number, port: number): Promise<Measured> {
  await sleep(PAUSE)
  resetPeak(member.pid)
  const before = memoryOf(member.pid).resident
  const cpuBefore = cpuOf(member.pid)
  const startedAt = performance.now()
  await member.join(`127.0.0.1:${port}`)
  const wall = performance.now() - startedAt
  const cpu = cpuOf(member.pid) - cpuBefore
  const members = await member.members()
  if (members !== size + 1) throw new Error(`${member.kind} sees ${members} members instead of ${size + 1}`)
  await sleep(PAUSE_AFTER_JOIN)
  const { resident, peak } = memoryOf(member.pid)
  const again = await repeated(member, size, port)
  return {
    again,
    wall,
    cpu: cpu / size,
    peak: (peak - before) / size,
    settled: (resident - before) / size,
  }
}

async function repeated(member: MeasuredMember, size: number, port: number): Promise<number> {
  const times = (members: number) => Math.max(FEWEST, members / size)
  for (let i = 0; i < times(MEMBERS_TO_WARM_UP); i++) await member.join(`127.0.0.1:${port}`)
  const before = cpuOf(member.pid)
  for (let i = 0; i < times(MEMBERS_TO_MEASURE); i++) await member.join(`127.0.0.1:${port}`)
  return (cpuOf(member.pid) - before) / times(MEMBERS_TO_MEASURE) / size
}

async function once(member: MeasuredMember, size: number): Promise<Measured> {
  const peer = new Peer()
  const { port } = await peer.serve(size)
  const measured = await join(member, size, port)
  await member.stop()
  peer.stop()
  return measured
}

async function measured(context: Context): Promise<Map<number, Runs<Measured>>> {
  const [sizes, times] = context.size === 'quick' ? ([QUICK_SIZES, 1] as const) : ([SIZES, 3] as const)
  const all = new Map<number, Runs<Measured>>()
  const schedule = new Schedule(entrantsOf(['Folkmoot', 'Serf'], context.twice))
  for (const size of sizes) {
    context.log(`${formatNumber(size)} members`)
    const runs = await schedule.run(context.tries ?? times, async ({ system }) => {
      const member = await (system === 'Serf' ? startSerf('joining-serf') : FolkmootProcess.start('joining'))
      return member === undefined ? [] : [await once(member, size)]
    })
    all.set(size, runsOf(runs.map(({ label, samples }) => ({ label, samples: samples.flat() }))))
  }
  return all
}

function rowsOf(all: Map<number, Runs<Measured>>): SectionResult['tables'][number]['rows'] {
  return [...all].flatMap(([size, { ours, theirs, again = [] }]) =>
    [['Folkmoot', ours] as const, ['Serf', theirs] as const, [againLabel('Folkmoot'), again] as const]
      .filter(([, runs]) => runs.length > 0)
      .map(([who, runs]) => ({
        members: `${formatNumber(size)}, ${who}`,
        'join, ms': spreadOf(valuesOf(runs, 'wall')),
        'CPU µs/member': spreadOf(valuesOf(runs, 'cpu')),
        'CPU µs/member, nothing new': spreadOf(valuesOf(runs, 'again')),
        'peak bytes/member': spreadOf(valuesOf(runs, 'peak')),
        'settled bytes/member': spreadOf(valuesOf(runs, 'settled')),
        ...(runs !== theirs && theirs.length > 0
          ? {
              'share of Serf’s CPU': ratios(valuesOf(runs, 'cpu'), valuesOf(theirs, 'cpu')),
              'share, nothing new': ratios(valuesOf(runs, 'again'), valuesOf(theirs, 'again')),
            }
          : {}),
      })),
  )
}

function plots(all: Map<number, Runs<Measured>>): Plot[] {
  const x = { label: 'members in the push/pull', scale: 'log' } as const
  return [
    {
      name: 'joining-cpu',
      title: 'Joining a cluster: CPU for a member',
      x,
      y: { label: 'microseconds of CPU', scale: 'log' },
      series: pairOfSeries(all, 'cpu'),
    },
    {
      name: 'joining-memory',
      title: 'Memory that a member takes, settled',
      x,
      y: { label: 'bytes', scale: 'log' },
      series: pairOfSeries(all, 'settled'),
    },
  ]
}

export async function run(context: Context): Promise<SectionResult> {
  const all = await measured(context)
  return {
    title: 'Joining a large cluster',
    method: `One member joins a made-up cluster by one push/pull, with 111 bytes for a member. It is compared with ${hasSerfLibrary ? 'Serf’s Go library' : 'a `serf agent`'}. CPU is that of the whole process until the join has resolved and all members are listed; memory is what the process grew by.`,
    tables: [
      {
        title: 'Merging a push/pull',
        rows: rowsOf(all),
        note: 'The process is new, so V8 compiles the code as it runs. Settled: some seconds later, without a forced garbage collection.',
      },
    ],
    plots: plots(all),
  }
}

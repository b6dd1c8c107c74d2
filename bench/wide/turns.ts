/** How long a system works on a row: in its warm-up, and in a measured round. */
import { cpuByThread } from '../../test/support/processes/process-cost.ts'
import type { Schedule } from '../schedule.ts'
import type { Fleet } from './fleet.ts'
import { isLibrary, isUnlike, type Row } from './rows.ts'
import type { Sample } from './table.ts'

/** For each process of the row. A turn lasts for an amount of CPU time, so that a busy machine does not shorten it. */
const TURN_CPU_MS = { saturated: 30, local: 20, paced: 8 }
const STEP_MS = { saturated: 40, paced: 150, warmUp: 250 }
/** An operation that mostly waits gets less CPU time. */
const MAX_TURN_MS = 500
/** Each process compiles its own code. After its first row, most of that is done. */
const WARM_UP_CPU_MS = { firstRow: 1_500, laterRow: 500 }
/** A process with less than this share of the busiest one's time has no part in the row. */
const MIN_WORKING_SHARE = 0.1
/** For gossip and alarms, which mostly wait, and would take minutes to use their CPU time. */
const MAX_WAITING_WARM_UP_MS = 5_000

/** The CPU time of a fleet since this was created, in microseconds. A thread that ends meanwhile does not lower it. */
class CpuMeter {
  readonly #fleet: Fleet
  readonly #before: ReadonlyMap<string, number>
  readonly #databaseBefore: number

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.#before = new Map(fleet.pids.flatMap((pid) => [...cpuByThread(pid)]))
    this.#databaseBefore = fleet.database?.cpuMicroseconds ?? 0
  }

  get total(): number {
    const { pids, database } = this.#fleet
    return pids.reduce(
      (sum, pid) => sum + this.of(pid),
      (database?.cpuMicroseconds ?? 0) - this.#databaseBefore,
    )
  }

  of(pid: number): number {
    return [...cpuByThread(pid)].reduce(
      (sum, [thread, time]) => sum + time - (this.#before.get(thread) ?? 0),
      0,
    )
  }
}

/** With `isQuick`, it is a single step. */
export async function measureTurn(fleet: Fleet, row: Row, isQuick: boolean): Promise<Sample> {
  const pace = row.pauseMs === undefined ? 'saturated' : 'paced'
  const cpuMs = row.processes * TURN_CPU_MS[row.kind === 'local' ? 'local' : pace]
  const [meter, startedAt] = [new CpuMeter(fleet), performance.now()]
  let operations = 0
  do operations += await fleet.run(STEP_MS[pace], false)
  while (!isQuick && meter.total < 1_000 * cpuMs && performance.now() - startedAt < MAX_TURN_MS)
  const [cpu, elapsed] = [meter.total / operations, (1_000 * (performance.now() - startedAt)) / operations]
  const latency = isLibrary(row) ? await fleet.takeLatency?.() : undefined
  return { cpu, elapsed, ...(latency !== undefined && { latency }) }
}

/** Whether each process that works on the row has had its own share. */
export function isWarm(cpuMsOfEach: readonly number[], isFirstRow: boolean): boolean {
  const busiest = Math.max(...cpuMsOfEach)
  const wanted = WARM_UP_CPU_MS[isFirstRow ? 'firstRow' : 'laterRow']
  return cpuMsOfEach.every((cpu) => cpu >= wanted || cpu < MIN_WORKING_SHARE * busiest)
}

/** A system that is warm still takes short turns, so that none rests longer than the others. */
export async function warmUp(
  schedule: Schedule<{ fleet: Fleet; isFirstRow: boolean }>,
  row: Row,
): Promise<void> {
  const mayWait = isUnlike(row) || row.via === 'alarm'
  const progress = new Map<Fleet, { cpuMs: number[]; elapsedMs: number; isWarm: boolean }>()
  do
    await schedule.run(1, async ({ fleet, isFirstRow }) => {
      const before = progress.get(fleet)
      const [meter, startedAt] = [new CpuMeter(fleet), performance.now()]
      await fleet.run(before?.isWarm ? STEP_MS.saturated : STEP_MS.warmUp, true)
      const cpuMs = fleet.programPids.map((pid, i) => (before?.cpuMs[i] ?? 0) + meter.of(pid) / 1_000)
      const elapsedMs = (before?.elapsedMs ?? 0) + performance.now() - startedAt
      const hasWaited = mayWait && elapsedMs >= MAX_WAITING_WARM_UP_MS
      progress.set(fleet, {
        cpuMs,
        elapsedMs,
        isWarm: before?.isWarm || hasWaited || isWarm(cpuMs, isFirstRow),
      })
    })
  while ([...progress.values()].some((one) => !one.isWarm))
  // The warm-up has had no pauses, and a pace takes other paths.
  await schedule.run(2, ({ fleet }) => measureTurn(fleet, row, false))
}

/** What a call of an object costs beside `requestOwner()`, and the memory and the moves of many objects. */
import { type ChildProcess, fork } from 'node:child_process'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { median, ratios } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import type { Method, ObjectsFunctions } from '../objects/program.ts'
import { Schedule } from '../schedule.ts'

const PLANS = {
  quick: { calls: 500, rounds: 1, counts: [1_000] },
  full: { calls: 40_000, rounds: 9, counts: [10_000, 100_000, 1_000_000] },
}
const ROWS = { calls: true, moves: true }
const CALLED_KEYS = 1_000
const WARM_UP_ROUNDS = 2

/** Members that join the first one. */
class Fleet {
  readonly #children: ChildProcess[] = []
  #seeds: string[] = []

  get cpuMicroseconds(): number {
    return this.#children.reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)
  }

  async add(role: 'holder' | 'caller', isReady = true): Promise<Calls<ObjectsFunctions>> {
    const child = fork(new URL('../objects/program.js', import.meta.url), {
      execArgv: ['--expose-gc'],
      serialization: 'advanced',
    })
    killAtExit(child)
    const name = `${role}-${this.#children.push(child)}`
    const member = new Calls<ObjectsFunctions>(child, name)
    await member.ready
    this.#seeds = [await member.call('start', name, role, this.#seeds, isReady)]
    return member
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map(kill))
  }
}

async function callTable(calls: number, rounds: number): Promise<Table> {
  const fleet = new Fleet()
  await fleet.add('holder')
  await fleet.add('holder')
  const caller = await fleet.add('caller')
  const turn = async ({ method }: { method: Method }): Promise<number> => {
    const before = fleet.cpuMicroseconds
    await caller.call('call', method, calls, CALLED_KEYS)
    return (fleet.cpuMicroseconds - before) / calls
  }
  const schedule = new Schedule<{ method: Method }>([{ method: 'objects()' }, { method: 'requestOwner()' }])
  await schedule.run(WARM_UP_ROUNDS, turn)
  const [ours, owner] = await schedule.run(rounds, turn)
  await fleet.stop()
  return {
    title: 'CPU time of a call',
    rows: [
      {
        call: 'add to a counter',
        'objects(), µs': median(ours.samples),
        'requestOwner(), µs': median(owner.samples),
        ratio: ratios(ours.samples, owner.samples),
      },
    ],
    note: 'The CPU time counts all three processes. The ratio is that of each round.',
  }
}

async function moveRow(count: number): Promise<Table['rows'][number]> {
  const fleet = new Fleet()
  const first = await fleet.add('holder')
  // The first calls compile code, which is no cost of an object.
  await first.call('call', 'objects()', CALLED_KEYS, 1)
  const emptyBytes = await first.call('heldBytes')
  await first.call('call', 'objects()', count, count)
  const bytes = (await first.call('heldBytes')) - emptyBytes
  const second = await fleet.add('holder', false)
  await second.call('call', 'objects()', 1, 1)
  const startedAt = performance.now()
  const [moveMs, how] = await Promise.all([
    second.call('take', count).then(() => performance.now() - startedAt),
    first.call('drain'),
  ])
  await fleet.stop()
  if (how !== 'done') throw new Error(`the drain with ${count} objects has ended as ${how}`)
  return { objects: count.toLocaleString('en'), 'bytes for each': bytes / count, 'move, ms': moveMs }
}

export async function run({ size, rows, tries, log }: Context): Promise<SectionResult> {
  checkNames('--rows', rows, ROWS)
  const { calls, rounds, counts } = PLANS[size]
  const tables: Table[] = []
  if (rows?.includes('calls') ?? true) tables.push(await callTable(calls, tries ?? rounds))
  if (rows?.includes('moves') ?? true) {
    const moves: Table['rows'] = []
    for (const count of counts) {
      log(`${count} objects`)
      moves.push(await moveRow(count))
    }
    const note =
      'The bytes include the counter and its key. A move lasts from the start of a drain until a second holder has opened all objects.'
    tables.push({ title: 'Idle objects, and their move in a drain', rows: moves, note })
  }
  return {
    title: 'Objects',
    method: `Each object is a counter, and all members have keys. One process calls ${CALLED_KEYS} keys at two holders, with 32 calls in flight.`,
    tables,
    plots: [],
  }
}

/** Each feature through each interface, beside the cheapest of its alternatives. */
import { cpuByThread } from '../../test/support/processes/process-cost.ts'
import { PREVIOUS_RELEASE } from '../../test/support/released.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { formatCell } from '../../test/support/report/statistics.ts'
import { checkNames, FlagError } from '../../test/support/usage.ts'
import { REQUIREMENTS, type Requirement } from '../requirements.ts'
import { type Entrant, entrantsOf, Schedule } from '../schedule.ts'
import { type Fleet, startFleet } from '../wide/fleet.ts'
import type { SystemName } from '../wide/program.ts'
import { type Peer, ROWS, type Row } from '../wide/rows.ts'
import { Servers, START_ROWS, type StartRow } from '../wide/starts.ts'
import { cellsOf, type Measured, type Sample, tablesOf } from '../wide/table.ts'

/** Each system, and what it needs besides Node.js. */
const SYSTEMS: Readonly<Record<SystemName, Requirement | undefined>> = {
  Folkmoot: undefined,
  previous: undefined,
  HTTPS: undefined,
  NATS: 'NATS',
  Redis: 'Redis',
  'Serf-agent': 'serf',
  'Serf-library': 'Go',
  hashring: undefined,
  'filter()': undefined,
  'prom-client': undefined,
}

/** A turn lasts for an amount of CPU time, so that a busy machine does not shorten the warm-up. */
const TURN_CPU_MS = { saturated: 160, local: 50, paced: 25 }
const STEP_MS = 50
/** An operation that mostly waits gets less CPU time. */
const MAX_TURN_MS = 1_000
/** The first turns of new processes, and of rows with a pace, run without pauses. */
const FIRST_WARM_UPS = 3

/** Returns a function for the CPU time since this call. A thread that ends meanwhile does not lower it. */
function cpuMeter(pids: readonly number[]): () => number {
  const read = () => pids.flatMap((pid) => [...cpuByThread(pid)])
  const before = new Map(read())
  return () => read().reduce((sum, [thread, time]) => sum + time - (before.get(thread) ?? 0), 0)
}

async function turnOf(fleet: Fleet, row: Row, isWarmUp: boolean, size: Context['size']): Promise<Sample> {
  const isPaced = row.pauseMs !== undefined && !isWarmUp
  const cpuMs = TURN_CPU_MS[row.kind === 'local' ? 'local' : isPaced ? 'paced' : 'saturated']
  const [cpu, startedAt] = [cpuMeter(fleet.pids), performance.now()]
  let operations = 0
  do operations += await fleet.run(isPaced ? 3 * STEP_MS : STEP_MS, isWarmUp)
  while (size === 'full' && cpu() < 1_000 * cpuMs && performance.now() - startedAt < MAX_TURN_MS)
  return {
    cpu: cpu() / operations,
    elapsed: (1_000 * (performance.now() - startedAt)) / operations,
  }
}

class WideRun {
  readonly measured: Measured[] = []
  readonly #context: Context
  readonly #rounds: number
  readonly #systems: SystemName[]

  constructor(context: Context) {
    const { size, tries, systems, withRelease } = context
    this.#context = context
    this.#rounds = tries ?? (size === 'quick' ? 1 : 3)
    const all: SystemName[] = ['Folkmoot', 'previous', ...new Set(ROWS.flatMap(({ peers }) => peers))]
    this.#systems = all.filter((name) => {
      const need = SYSTEMS[name]
      const isChosen = systems?.includes(name) ?? (withRelease === true || name !== 'previous')
      return isChosen && (need === undefined || REQUIREMENTS[need].isMet())
    })
  }

  get result(): SectionResult {
    return {
      title: 'Every feature beside its cheapest alternative',
      method: `Folkmoot has encryption keys, and the alternatives use TLS or the same key. The systems take turns in a rotating order, first to warm up and then for ${this.#rounds} short rounds, so trust a ratio to about a quarter. \`previous\` is ${process.env.BASELINE ?? PREVIOUS_RELEASE}.`,
      tables: tablesOf(this.measured),
      plots: [],
    }
  }

  /** The rows of one group, which share their processes. */
  async measureGroup(rows: readonly Row[]): Promise<void> {
    const { size } = this.#context
    const fleets = new Map<string, Fleet>()
    try {
      for (const row of rows) {
        const entrants = []
        for (const { system, label } of this.#entrantsOf(row.peers)) {
          const isCold = !fleets.has(label) || row.pauseMs !== undefined
          const fleet = fleets.get(label) ?? (await startFleet(system, row))
          fleets.set(label, fleet)
          await fleet.prepare(row)
          entrants.push({ label, fleet, isCold })
        }
        const schedule = new Schedule(entrants)
        if (size === 'full') {
          await schedule.run(
            FIRST_WARM_UPS,
            async ({ fleet, isCold }) => isCold && turnOf(fleet, row, true, size),
          )
          await schedule.run(2, ({ fleet }, round) => turnOf(fleet, row, round === 0, size))
        }
        this.#add(row.name, await schedule.run(this.#rounds, ({ fleet }) => turnOf(fleet, row, false, size)))
      }
    } finally {
      await Promise.all([...fleets.values()].map((fleet) => fleet.stop()))
    }
  }

  async measureStarts(rows: readonly StartRow[]): Promise<void> {
    const servers = new Servers()
    try {
      for (const { name, peers, sample } of rows) {
        const schedule = new Schedule(this.#entrantsOf(peers))
        this.#add(name, await schedule.run(this.#rounds, ({ system }) => sample(system, servers)))
      }
    } finally {
      await servers.stop()
    }
  }

  #entrantsOf(peers: readonly Peer[]): Entrant<SystemName>[] {
    const systems = this.#systems.filter(
      (one) => one === 'Folkmoot' || one === 'previous' || peers.includes(one),
    )
    return entrantsOf(systems, this.#context.twice)
  }

  #add(name: string, systems: Measured['systems']): void {
    this.measured.push({ name, systems })
    this.#context.log(Object.values(cellsOf({ name, systems })).map(formatCell).join(' | '))
    this.#context.keep?.(this.result)
  }
}

/** A word selects the group of that name, or else the rows whose names contain it. Commas separate the words. */
function chosen<One extends Row | StartRow>(
  rows: readonly One[],
  words: readonly string[] | undefined,
): One[] {
  const isGroup = (word: string) => [...ROWS, ...START_ROWS].some(({ group }) => group === word)
  return rows.filter(
    ({ name, group }) =>
      words?.some((word) => (isGroup(word) ? word === group : name.replaceAll(',', '').includes(word))) ??
      true,
  )
}

export async function run(context: Context): Promise<SectionResult> {
  const all = [...ROWS, ...START_ROWS]
  const unknown = context.rows?.find((word) => chosen(all, [word]).length === 0)
  if (unknown !== undefined) {
    const groups = [...new Set(all.map(({ group }) => group))].join(', ')
    throw new FlagError(`--rows has ${groups}, or a part of the name of a row, not ${unknown}`)
  }
  checkNames('--systems', context.systems, SYSTEMS)
  const wide = new WideRun(context)
  const rows = chosen(ROWS, context.rows)
  for (const group of new Set(rows.map(({ group }) => group)))
    await wide.measureGroup(rows.filter((row) => row.group === group))
  await wide.measureStarts(chosen(START_ROWS, context.rows))
  return wide.result
}

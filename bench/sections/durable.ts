/** Objects with a storage, beside statements and delayed jobs on an equal PostgreSQL server. */
import { eventually } from '../../test/support/eventually.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { median, quantile, ratios, valuesOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { Database } from '../objects/database.ts'
import { Fleet } from '../objects/fleet.ts'
import { type AlarmPlan, type Load, STATE } from '../objects/load.ts'
import type { SqlFunctions } from '../objects/sql-program.ts'
import { type Change, CREATE_STATES } from '../objects/statements.ts'
import { Schedule } from '../schedule.ts'

const PLANS = {
  quick: {
    turnMs: 50,
    warmUpCpuMs: 0,
    rounds: 1,
    coldKeys: 100,
    alarmRounds: 1,
    alarms: { count: 100, delayMs: 200, spreadMs: 100 },
  },
  full: {
    turnMs: 200,
    warmUpCpuMs: 4_000,
    rounds: 9,
    coldKeys: 2_000,
    alarmRounds: 3,
    alarms: { count: 5_000, delayMs: 2_000, spreadMs: 2_000 },
  },
}
const KEYS = 1_000
const HOLDERS = 2
const COLD_WARM_UPS = 5
/** It shares no writes, so it is a floor only for lone calls. */
const FLOOR = 'the floor'
const CHANGES: readonly Change[] = ['FOR UPDATE', 'with a version', 'one UPDATE']

/** A cold key has a row, and no process has used it. */
const WRITES = {
  hot: { title: 'one hot key, 64 in flight', keys: 1, inFlight: 64 },
  spread: { title: '1,000 keys, 64 in flight', keys: KEYS, inFlight: 64 },
  cold: { title: 'cold keys, 64 in flight', keys: 'cold', inFlight: 64 },
  sixteen: { title: '1,000 keys, 16 in flight', keys: KEYS, inFlight: 16 },
  four: { title: '1,000 keys, 4 in flight', keys: KEYS, inFlight: 4 },
  lone: { title: '1,000 keys, one at a time', keys: KEYS, inFlight: 1 },
  'lone-cold': { title: 'cold keys, one at a time', keys: 'cold', inFlight: 1 },
} as const

type Plan = (typeof PLANS)['full']
type Write = (typeof WRITES)[keyof typeof WRITES]
type Sample = Record<'cpu' | 'databaseCpu' | 'perSecond', number>

/** Each side has a server of its own, so that its background work counts for it alone. */
interface Side {
  readonly fleet: Fleet
  readonly database: Database
}

interface Writer extends Side {
  readonly label: string
  /** The processes that it must warm up. The statements share one. */
  readonly processes: number
  write(load: Load): Promise<number>
}

async function withSides<Result>(use: (ours: Side, theirs: Side) => Promise<Result>): Promise<Result> {
  const databases = await Promise.all([Database.start(), Database.start()])
  const sides = databases.map((database) => ({ database, fleet: new Fleet() }))
  try {
    return await use(sides[0], sides[1])
  } finally {
    await Promise.all(sides.map(({ fleet, database }) => fleet.stop().then(database.stop)))
  }
}

/** `work` returns its number of operations. */
async function sampleOf({ fleet, database }: Side, work: () => Promise<number>): Promise<Sample> {
  const [ownBefore, databaseBefore] = [fleet.cpuMicroseconds, database.cpuMicroseconds]
  const startedAt = performance.now()
  const count = await work()
  const perSecond = (1_000 * count) / (performance.now() - startedAt)
  const databaseCpu = (database.cpuMicroseconds - databaseBefore) / count
  return { cpu: (fleet.cpuMicroseconds - ownBefore) / count + databaseCpu, databaseCpu, perSecond }
}

async function startWriters(ours: Side, theirs: Side, rows: number): Promise<Writer[]> {
  const { url } = ours.database
  for (let i = 0; i < HOLDERS; i++) await ours.fleet.add({ role: 'holder', kind: 'stored', database: url })
  const caller = await ours.fleet.add({ role: 'caller' })
  // The first call creates the table.
  await caller.call('call', 'a method', { inFlight: 1, keys: 1, firstKey: -1, maxCalls: 1 })
  const [state, keys] = [`'${JSON.stringify(STATE)}'`, `generate_series(0, ${rows}) AS i`]
  await ours.database.query(
    `INSERT INTO folkmoot_objects (kind, key, state) SELECT 'counters', 'user ' || i, ${state} FROM ${keys}`,
  )
  await theirs.database.query(
    `${CREATE_STATES}; INSERT INTO states SELECT 'user ' || i, 0, 0, ${state} FROM ${keys}`,
  )
  for (const { database } of [ours, theirs]) await database.query('VACUUM ANALYZE')
  const program = await theirs.fleet.fork<SqlFunctions>('sql-program')
  const ports: number[] = []
  while (ports.length < HOLDERS) {
    const server = await theirs.fleet.fork<SqlFunctions>('sql-program')
    ports.push(await server.call('serveUpdates', theirs.database.url))
  }
  return [
    {
      ...ours,
      label: 'a method',
      processes: HOLDERS + 1,
      write: (load) => caller.call('call', 'a method', load),
    },
    ...CHANGES.map((how) => ({
      ...theirs,
      label: how,
      processes: 1 / CHANGES.length,
      write: (load: Load) => program.call('change', theirs.database.url, how, load),
    })),
    {
      ...theirs,
      label: FLOOR,
      processes: HOLDERS,
      write: (load) => program.call('callUpdates', ports, load),
    },
  ]
}

/** Works until the Node.js processes of its side have used this much CPU time. */
async function warmUp({ fleet }: Side, cpuMs: number, work: () => Promise<unknown>): Promise<void> {
  const target = fleet.cpuMicroseconds + 1_000 * cpuMs
  do await work()
  while (fleet.cpuMicroseconds < target)
}

async function writeTable(writes: readonly Write[], plan: Plan, { tries, log }: Context): Promise<Table> {
  const { turnMs, coldKeys, warmUpCpuMs } = plan
  const rounds = tries ?? plan.rounds
  const coldTurns = (rounds + COLD_WARM_UPS) * writes.filter(({ keys }) => keys === 'cold').length
  const rows: Table['rows'] = []
  await withSides(async (ours, theirs) => {
    const writers = await startWriters(ours, theirs, KEYS + coldTurns * coldKeys)
    const entrants = writers.map((writer) => ({ ...writer, nextColdKey: KEYS }))
    const scheduleOf = (hasFloor: boolean) =>
      new Schedule(entrants.filter(({ label }) => hasFloor || label !== FLOOR))
    let schedule = scheduleOf(writes.some(({ inFlight }) => inFlight === 1))
    const warmAll = (cpuMs: number, load: Load) =>
      schedule.run(1, (writer) => warmUp(writer, cpuMs * writer.processes, () => writer.write(load)))
    await warmAll(warmUpCpuMs, { inFlight: 64, keys: KEYS, maxMs: turnMs })
    for (const { title, keys, inFlight } of writes) {
      log(title)
      schedule = scheduleOf(inFlight === 1)
      const turn = (writer: Writer & { nextColdKey: number }): Promise<Sample> => {
        const firstKey = writer.nextColdKey
        const chosen = keys === 'cold' ? { keys: coldKeys, maxCalls: coldKeys, firstKey } : { keys }
        if (keys === 'cold') writer.nextColdKey += coldKeys
        return sampleOf(writer, () => writer.write({ ...chosen, inFlight, maxMs: turnMs }))
      }
      // Each row takes other paths, which V8 must compile too.
      if (keys !== 'cold') await warmAll(warmUpCpuMs / 4, { inFlight, keys, maxMs: turnMs })
      await schedule.run(keys === 'cold' ? COLD_WARM_UPS : 1, turn)
      const measured = await schedule.run(rounds, turn)
      for (const { label, samples } of measured) {
        const ratioOf = (value: keyof Sample) =>
          label === 'a method' ? '' : ratios(valuesOf(measured[0].samples, value), valuesOf(samples, value))
        rows.push({
          writes: title,
          by: label,
          ...cpuCells(samples),
          'a second': median(valuesOf(samples, 'perSecond')),
          'CPU ratio of the method': ratioOf('cpu'),
          'throughput ratio': ratioOf('perSecond'),
        })
      }
    }
  })
  const note = `One process calls ${HOLDERS} holders, so each call crosses an encrypted link. The statements run in the caller, prepared and without TLS. \`with a version\` reads the state, and writes it unless its version has changed. \`one UPDATE\` changes only an integer column. \`${FLOOR}\` runs that \`UPDATE\` in one of ${HOLDERS} other processes, behind a bare socket with the cipher of links.`
  return { title: 'A change of a stored state of 100 bytes', rows, note }
}

function cpuCells(samples: readonly Sample[]): Table['rows'][number] {
  return {
    µs: median(valuesOf(samples, 'cpu')),
    'µs in PostgreSQL': median(valuesOf(samples, 'databaseCpu')),
  }
}

async function startAlarmSetters(ours: Side, theirs: Side) {
  const holder = await ours.fleet.add({ role: 'holder', kind: 'alarms', database: ours.database.url })
  const program = await theirs.fleet.fork<SqlFunctions>('sql-program')
  return [
    {
      ...ours,
      label: 'an alarm',
      set: (plan: AlarmPlan) => holder.call('alarms', plan),
      unfinished: 'SELECT FROM folkmoot_objects WHERE alarm_at IS NOT NULL LIMIT 1',
    },
    {
      ...theirs,
      label: 'pg-boss',
      set: (plan: AlarmPlan) => program.call('alarms', theirs.database.url, plan),
      unfinished: "SELECT FROM pgboss.job WHERE name = 'alarms' AND state < 'completed' LIMIT 1",
    },
  ]
}

function alarmTable({ alarms, alarmRounds, warmUpCpuMs }: Plan, { tries, log }: Context): Promise<Table> {
  return withSides(async (ours, theirs) => {
    const setters = await startAlarmSetters(ours, theirs)
    const turn = async (setter: (typeof setters)[number], plan: AlarmPlan) => {
      let latenessMs: number[] = []
      const sample = await sampleOf(setter, async () => {
        latenessMs = await setter.set(plan)
        await eventually(
          'all have finished',
          async () => (await setter.database.query(setter.unfinished)).length === 0,
        )
        return plan.count
      })
      return { ...sample, latenessMs }
    }
    const schedule = new Schedule(setters)
    await schedule.run(1, (setter) =>
      warmUp(setter, warmUpCpuMs, () => turn(setter, { ...alarms, delayMs: 0 })),
    )
    const measured = await schedule.run(tries ?? alarmRounds, (setter) => turn(setter, alarms), log)
    const rows = measured.map(({ label, samples }, i) => {
      const lateness = samples.flatMap(({ latenessMs }) => latenessMs)
      return {
        by: label,
        ...cpuCells(samples),
        'median lateness, ms': median(lateness),
        'p99 lateness, ms': quantile(lateness, 0.99),
        'CPU ratio of the alarm':
          i === 0 ? '' : ratios(valuesOf(measured[0].samples, 'cpu'), valuesOf(samples, 'cpu')),
      }
    })
    const note = `One process sets, runs and finishes ${alarms.count} in each round, which are due within ${alarms.spreadMs} ms. Each alarm has a new key. pg-boss polls as often as it can, and takes all due jobs in one batch.`
    return { title: 'A stored alarm', rows, note }
  })
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, { ...WRITES, alarms: true })
  const isChosen = (row: string) => context.rows?.includes(row) ?? true
  const plan = PLANS[context.size]
  const writes = Object.entries(WRITES).flatMap(([row, write]) => (isChosen(row) ? [write] : []))
  const tables: Table[] = []
  if (writes.length > 0) tables.push(await writeTable(writes, plan, context))
  if (isChosen('alarms')) tables.push(await alarmTable(plan, context))
  return {
    title: 'Durable objects',
    method:
      'The µs are the CPU time of all processes for one operation, including PostgreSQL, which flushes each commit. The systems take turns, and a ratio is that of each round.',
    tables,
    plots: [],
  }
}

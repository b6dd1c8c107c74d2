/** Objects in memory: what a call costs, watches through a deploy, and the memory and the moves of many objects. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { formatNumber, median, ratios } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { DOCUMENT_NAMES, type DocumentMethod } from '../objects/documents.ts'
import { type Build, Fleet, type Member, withFleet } from '../objects/fleet.ts'
import type { Load } from '../objects/load.ts'
import type { Call } from '../objects/program.ts'
import { Schedule, samplesOf } from '../schedule.ts'

const PLANS = {
  quick: {
    calls: 500,
    warmUps: 1,
    rounds: 1,
    states: { warmUpCpuMs: 0, turnCpuMs: 0, rounds: 1 },
    counts: [1_000],
    watchedKeys: 100,
    crowd: 10,
    idleMs: 100,
  },
  full: {
    calls: 3_000,
    warmUps: 25,
    rounds: 45,
    states: { warmUpCpuMs: 800, turnCpuMs: 80, rounds: 11 },
    counts: [10_000, 100_000, 1_000_000],
    watchedKeys: 10_000,
    crowd: 1_000,
    idleMs: 1_000,
  },
}
const CALLED_KEYS = 1_000
const IN_FLIGHT = 32
const CALLS: readonly Call[] = ['a method', 'request()', 'requestOwner()']
const DOCUMENT_KEYS = 50
/** How long a process calls before its CPU time is checked. */
const DOCUMENT_LOAD_MS = 30
const DOCUMENT_METHODS: readonly DocumentMethod[] = [
  'read a number',
  'read the state',
  'change',
  'change, and return the state',
]
const WATCHED_HOLDERS = 2
const IDLE_SAMPLES = 4

type Plan = (typeof PLANS)['full']
type Row = Table['rows'][number]

/** A holder and its caller. */
interface Pair {
  label: string
  fleet: Fleet
  caller: Member
}

interface Way extends Pair {
  call: Call
}

const loadOf = (maxCalls: number, keys = maxCalls): Load => ({ inFlight: IN_FLIGHT, keys, maxCalls })
const buildsOf = ({ withRelease }: Context): Build[] =>
  withRelease ? ['Folkmoot', 'previous'] : ['Folkmoot']

async function callTable({ calls, warmUps, rounds }: Plan, context: Context): Promise<Table> {
  const fleets = { Folkmoot: new Fleet(), previous: new Fleet('previous') }
  const turn = async ({ fleet, caller, call }: Way): Promise<number> => {
    const before = fleet.cpuMicroseconds
    await caller.call('call', call, loadOf(calls, CALLED_KEYS))
    return (fleet.cpuMicroseconds - before) / calls
  }
  try {
    const entrants: Way[] = []
    for (const build of buildsOf(context)) {
      const [fleet, isOwn] = [fleets[build], build === 'Folkmoot']
      await fleet.add({ role: 'holder', kind: 'methods' })
      const caller = await fleet.add({ role: 'caller' })
      for (const call of CALLS)
        entrants.push({ label: isOwn ? call : `${call} of previous`, call, fleet, caller })
    }
    const schedule = new Schedule(entrants)
    await schedule.run(warmUps, turn)
    const measured = await schedule.run(context.tries ?? rounds, turn)
    return {
      title: 'CPU time of a call',
      rows: measured.map(({ label, samples }) => ({
        call: label,
        µs: median(samples),
        'ratio to request()': ratios(samples, samplesOf(measured, 'request()')),
      })),
      note: `One process calls ${CALLED_KEYS} keys in another, and the CPU time counts both. A method has \`initial\`, and \`request()\` has \`open\` and \`handle\`. The ratio is that of each round.`,
    }
  } finally {
    await Promise.all(Object.values(fleets).map((fleet) => fleet.stop()))
  }
}

/** Returns the CPU time of a call. A turn is an amount of CPU time, so that load does not shorten it. */
async function documentTurn({ fleet, caller }: Pair, method: DocumentMethod, cpuMs: number): Promise<number> {
  const load = { inFlight: IN_FLIGHT, keys: DOCUMENT_KEYS, maxMs: DOCUMENT_LOAD_MS }
  const before = fleet.cpuMicroseconds
  let calls = 0
  do calls += await caller.call('callDocuments', method, load)
  while (fleet.cpuMicroseconds - before < 1_000 * cpuMs)
  return (fleet.cpuMicroseconds - before) / calls
}

async function stateTable({ states }: Plan, context: Context): Promise<Table> {
  const fleets = buildsOf(context).map((build) => ({ label: build, fleet: new Fleet(build) }))
  const rows: Row[] = []
  try {
    const pairs: Pair[] = []
    for (const { label, fleet } of fleets) {
      await fleet.add({ role: 'holder', kind: 'documents' })
      pairs.push({ label, fleet, caller: await fleet.add({ role: 'caller', kind: 'documents' }) })
    }
    const schedule = new Schedule(pairs)
    for (const state of DOCUMENT_NAMES) {
      context.log(state)
      for (const { caller } of pairs) await caller.call('fillDocuments', state, loadOf(DOCUMENT_KEYS))
      for (const method of DOCUMENT_METHODS) {
        await schedule.run(1, (pair) => documentTurn(pair, method, states.warmUpCpuMs))
        const turn = (pair: Pair) => documentTurn(pair, method, states.turnCpuMs)
        const [own, previous] = await schedule.run(context.tries ?? states.rounds, turn)
        const ratio = previous && { 'ratio to previous': ratios(own.samples, previous.samples) }
        rows.push({ state, method, µs: median(own.samples), ...ratio })
      }
    }
  } finally {
    await Promise.all(fleets.map(({ fleet }) => fleet.stop()))
  }
  const note = `One process calls ${DOCUMENT_KEYS} keys in another, and the CPU time counts both. The ratio is that of each round.`
  return { title: 'CPU time of a method, by its state', rows, note }
}

/** Each holder is replaced while every key changes once. */
async function watchRow(fleet: Fleet, watchers: number, keys: number): Promise<Row> {
  const addHolder = () => fleet.add({ role: 'holder', kind: 'methods' })
  const holders: Member[] = []
  while (holders.length < WATCHED_HOLDERS) holders.push(await addHolder())
  const caller = await fleet.add({ role: 'caller' })
  let count = 0
  const changeAll = async (): Promise<number> => {
    await caller.call('call', 'a method', loadOf(keys))
    return caller.call('awaitWatchers', ++count)
  }
  await caller.call('watch', watchers, keys)
  await caller.call('awaitWatchers', count)
  const before = fleet.cpuMicroseconds
  await changeAll()
  const cpu = fleet.cpuMicroseconds - before
  const drainsMs: number[] = []
  for (const holder of holders) {
    await addHolder()
    const startedAt = performance.now()
    await Promise.all([
      holder.call('drain').then(() => drainsMs.push(performance.now() - startedAt)),
      changeAll(),
    ])
    await holder.call('shutdown')
    await fleet.remove(holder)
  }
  return {
    watchers,
    keys,
    'first change, µs for each watcher': cpu / watchers,
    'longest drain, ms': Math.max(...drainsMs),
    failures: await changeAll(),
  }
}

async function watchTable({ watchedKeys, crowd }: Plan): Promise<Table> {
  return {
    title: 'Watches through a deploy',
    rows: [
      await withFleet((fleet) => watchRow(fleet, watchedKeys, watchedKeys)),
      await withFleet((fleet) => watchRow(fleet, crowd, 1)),
    ],
    note: `All ${WATCHED_HOLDERS} holders are replaced. Every key changes before, during each drain, and afterwards, and every watcher must then show its count. A failure is a loop that has ended or stepped back. A failed call ends the benchmark.`,
  }
}

async function moveRow(fleet: Fleet, count: number): Promise<Row> {
  const first = await fleet.add({ role: 'holder' })
  // The first calls compile code, which is no cost of an object.
  await first.call('call', 'request()', loadOf(CALLED_KEYS, 1))
  const emptyBytes = await first.call('heldBytes')
  await first.call('call', 'request()', loadOf(count))
  const bytes = (await first.call('heldBytes')) - emptyBytes
  const second = await fleet.add({ role: 'holder', isReady: false })
  await second.call('call', 'request()', loadOf(1))
  const [startedAt, before] = [performance.now(), fleet.cpuMicroseconds]
  const [moveMs] = await Promise.all([
    second.call('awaitOpened', count).then(() => performance.now() - startedAt),
    second.call('setReady'),
    first.call('drain'),
  ])
  return {
    'bytes for each': bytes / count,
    'move, ms': moveMs,
    'move, µs for each': (fleet.cpuMicroseconds - before) / count,
  }
}

async function moveTable({ counts }: Plan, context: Context): Promise<Table> {
  const rows: Row[] = []
  for (const count of counts)
    for (const build of buildsOf(context)) {
      context.log(`${count} objects of ${build}`)
      rows.push({ objects: count, build, ...(await withFleet((fleet) => moveRow(fleet, count), build)) })
    }
  const note =
    'The bytes include the counter and its key. A move lasts from the start of a drain until a second holder has opened all objects. The µs are CPU time.'
  return { title: 'Idle objects, and their move in a drain', rows, note }
}

async function alarmRow(fleet: Fleet, count: number, idleMs: number, log: Context['log']): Promise<Row> {
  const cpuOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = fleet.cpuMicroseconds
    await work()
    return fleet.cpuMicroseconds - before
  }
  const first = await fleet.add({ role: 'holder', kind: 'reminders' })
  await first.call('remind', { ...loadOf(CALLED_KEYS), firstKey: count })
  const emptyBytes = await first.call('heldBytes')
  const setting = await cpuOf(() => first.call('remind', loadOf(count)))
  const bytes = (await first.call('heldBytes')) - emptyBytes
  // The lowest sample counts, since the collector still sweeps in the background after `heldBytes`.
  let idle = Number.POSITIVE_INFINITY
  for (let i = 0; i < IDLE_SAMPLES; i++) idle = Math.min(idle, await cpuOf(() => sleep(idleMs)))
  const row = {
    states: count,
    'bytes for each': bytes / count,
    'set and run, µs for each': setting / count,
    'idle, ms a second': idle / idleMs,
  }
  // On a busy machine, the largest drain can miss its deadline.
  log(
    Object.entries(row)
      .map(([name, value]) => `${name}: ${formatNumber(value)}`)
      .join('; '),
  )
  const second = await fleet.add({ role: 'holder', kind: 'reminders', isReady: false })
  await second.call('setReady')
  const moving = await cpuOf(() => first.call('drain'))
  const arrived = (await second.call('gauge', 'kept')) + (await second.call('gauge', 'open'))
  if (arrived !== count + CALLED_KEYS)
    throw new Error(`${arrived} of ${count + CALLED_KEYS} states have moved`)
  log(`move, µs for each: ${formatNumber(moving / count)}`)
  return { ...row, 'move, µs for each': moving / count }
}

async function alarmTable({ counts, idleMs }: Plan, { log }: Context): Promise<Table> {
  const rows: Row[] = []
  for (const count of counts) {
    log(`${count} states with alarms`)
    rows.push(await withFleet((fleet) => alarmRow(fleet, count, idleMs, log)))
  }
  const note =
    'A call sets an alarm that is due at once, and the alarm sets the next for an hour later. The objects then close, and their states move in a drain. All times are CPU time.'
  return { title: 'States with alarms', rows, note }
}

const ROWS = {
  calls: callTable,
  watches: watchTable,
  moves: moveTable,
  alarms: alarmTable,
  states: stateTable,
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, ROWS)
  const tables: Table[] = []
  for (const [row, tableOf] of Object.entries(ROWS))
    if (context.rows?.includes(row) ?? true) tables.push(await tableOf(PLANS[context.size], context))
  return {
    title: 'Objects',
    method: `Each object is a counter in memory unless its table names a state, and all members have keys. Up to ${IN_FLIGHT} calls are in flight.`,
    tables,
    plots: [],
  }
}

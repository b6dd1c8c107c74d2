/** One member of the benchmarks of objects. It holds counters of one kind, or calls them. */
import type { Cluster } from 'folkmoot'
import type { Objects } from 'folkmoot/objects'
import { eventually } from '../../test/support/eventually.ts'
import { PackedCluster, packed } from '../../test/support/measured/packed.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { heldBytes } from '../../test/support/processes/process-cost.ts'
import { KEY, WORKERS } from '../wide/values.ts'
import { DOCUMENT_METHODS, type Document, type DocumentMethod, type DocumentName } from './documents.ts'
import { AlarmLoad, type AlarmPlan, keyOf, type Load, PATIENT, runLoad, STATE } from './load.ts'

const TO_OWNER = { ...WORKERS, ...PATIENT }
const LIMITS = { ...WORKERS, maxObjects: 2_000_000 }
const HOUR_MS = 3_600_000

export interface MemberSetup {
  nodeName: string
  seeds: string[]
  role: 'holder' | 'caller'
  /** The holder's kind with methods. `reminders` close after a second. */
  kind?: 'methods' | 'stored' | 'alarms' | 'reminders' | 'documents' | undefined
  isReady?: boolean
  /** The URL of the storage. */
  database?: string
}

interface Counter {
  count: number
  dueAt?: number | undefined
}

const METHODS = {
  add: (counter: Counter, amount: number) => (counter.count += amount),
  read: (counter: Counter) => counter.count,
  set(counter: Counter, dueAt: number): void {
    counter.dueAt = dueAt
  },
}

const alarms = new AlarmLoad()
/** The latest result of each watcher. */
const watched: number[] = []
let cluster: Cluster
let counters: Objects<typeof METHODS>
let documents: Objects<typeof DOCUMENT_METHODS>
/** The kind with `open` and `handle`. */
let handled: Objects
let opened = 0
let alarmsRun = 0
let failures = 0
let onOpened = (): void => undefined

/** Each adds its argument to a counter, and responds with it. */
const CALLS = {
  'a method': (key: string) => counters.get(key, PATIENT).add(1),
  'request()': async (key: string) => (await handled.request(key, { amount: 1 }, PATIENT)).json(),
  'requestOwner()': async (key: string) =>
    (await cluster.requestOwner(key, 'count', { key, amount: 1 }, TO_OWNER)).json(),
}

export type Call = keyof typeof CALLS

function serveOwnedCounts(): void {
  const counts = new Map<string, Counter>()
  cluster.subscribe('count', (message) => {
    const { key, amount } = message.json<{ key: string; amount: number }>()
    const counter = counts.get(key) ?? { count: 0 }
    counts.set(key, counter)
    return METHODS.add(counter, amount)
  })
}

async function storageOf(url: string) {
  const [{ postgres }, { poolOf }] = await Promise.all([packed('postgres'), import('./statements.ts')])
  return postgres(poolOf(url)).storage
}

async function holdHandled(): Promise<void> {
  handled = (await packed('objects')).objects<Counter, number>(cluster, 'handled', {
    ...LIMITS,
    open({ state = 0 }) {
      opened += 1
      onOpened()
      return { count: state }
    },
    handle: (counter, message) => METHODS.add(counter, message.json<{ amount: number }>().amount),
    keep: ({ count }) => count,
    idleTimeout: Number.POSITIVE_INFINITY,
  })
}

async function holdCounters({ kind, database }: MemberSetup): Promise<void> {
  const storage = database === undefined ? undefined : await storageOf(database)
  const initial: Counter = kind === 'stored' ? STATE : { count: 0 }
  const alarmAt = (counter: Counter) => counter.dueAt
  counters = (await packed('objects')).objects(cluster, 'counters', {
    ...LIMITS,
    initial,
    methods: METHODS,
    storage,
    ...(kind === 'alarms' && { alarmAt, alarm: endAlarm }),
    ...(kind === 'reminders' && { alarmAt, alarm: postponeAlarm, idleTimeout: 1_000 }),
  })
}

async function holdDocuments(): Promise<void> {
  const initial: Document = { count: 0 }
  const { objects } = await packed('objects')
  documents = objects(cluster, 'documents', { ...LIMITS, initial, methods: DOCUMENT_METHODS })
}

function endAlarm(counter: Counter): void {
  alarms.onDue(counter.dueAt ?? 0)
  counter.dueAt = undefined
}

function postponeAlarm(counter: Counter): void {
  alarmsRun += 1
  counter.count += 1
  counter.dueAt = Date.now() + HOUR_MS
}

async function follow(watcher: number, key: string): Promise<void> {
  try {
    for await (const count of counters.watch(key).read()) {
      if (count < watched[watcher]) failures += 1
      watched[watcher] = count
    }
  } finally {
    failures += 1
  }
}

function until(what: string, condition: () => boolean): Promise<unknown> {
  return eventually(what, condition, { within: PATIENT.timeout, every: 10 })
}

const functions = {
  async start(setup: MemberSetup): Promise<string> {
    const { nodeName, seeds, role, isReady: ready = true } = setup
    const tags = role === 'holder' ? WORKERS.tags : {}
    cluster = await PackedCluster.create({
      nodeName,
      bind: '127.0.0.1:0',
      seeds,
      tags,
      ready,
      encryptionKeys: [KEY],
    })
    if (role === 'holder') {
      serveOwnedCounts()
      await holdHandled()
      if (setup.kind === 'documents') await holdDocuments()
      else if (setup.kind !== undefined) await holdCounters(setup)
    } else {
      const { objects } = await packed('objects')
      handled = objects(cluster, 'handled', WORKERS)
      counters = objects<typeof counters>(cluster, 'counters', WORKERS)
      if (setup.kind === 'documents') documents = objects<typeof documents>(cluster, 'documents', WORKERS)
    }
    return `127.0.0.1:${cluster.localMember().port}`
  },

  call: (call: Call, load: Load): Promise<number> => runLoad(load, CALLS[call]),

  fillDocuments: (name: DocumentName, load: Load): Promise<number> =>
    runLoad(load, (key) => documents.get(key, PATIENT).fill(name)),

  callDocuments: (method: DocumentMethod, load: Load): Promise<number> =>
    runLoad(load, (key) => documents.get(key, PATIENT)[method]()),

  alarms: (plan: AlarmPlan): Promise<number[]> =>
    alarms.run(plan, (key, dueAt) => counters.get(key, PATIENT).set(dueAt)),

  /** Sets alarms that are due at once. Resolves when all have run here, and their objects have closed. */
  async remind(load: Load): Promise<void> {
    const expected = alarmsRun + load.keys
    await runLoad(load, (key) => counters.get(key, PATIENT).set(Date.now()))
    await until('all alarms have run', () => alarmsRun >= expected)
    await eventually('all objects have closed', async () => (await gauge('open')) === 0, {
      within: PATIENT.timeout,
    })
  },

  /** The watchers cycle through the keys. */
  watch(watchers: number, keys: number): void {
    for (let watcher = 0; watcher < watchers; watcher++) {
      watched[watcher] = -1
      follow(watcher, keyOf(watcher % keys)).catch(console.error)
    }
  },

  /** Resolves when every watcher shows this count, with the loops that have ended or stepped back so far. */
  async awaitWatchers(count: number): Promise<number> {
    await until(`all watchers show ${count}`, () => failures > 0 || watched.every((one) => one === count))
    return failures
  },

  heldBytes: (): number => heldBytes(() => globalThis.gc?.()),

  gauge,

  setReady: (): Promise<unknown> => cluster.setReady(),

  /** Resolves when it has opened so many objects. */
  async awaitOpened(count: number): Promise<void> {
    await new Promise<void>((resolve) => {
      onOpened = () => void (opened >= count && resolve())
      onOpened()
    })
  },

  async drain(): Promise<void> {
    const { how } = await cluster.drain({ deadline: PATIENT.timeout })
    if (how !== 'done') throw new Error(`the drain has ended as ${how}`)
  },

  shutdown: (): Promise<void> => cluster.shutdown(),
}

async function gauge(name: 'open' | 'kept'): Promise<number> {
  const metric = (await cluster.metrics()).find((one) => one.name === `folkmoot.objects.${name}`)
  if (metric?.type !== 'gauge') throw new Error(`there is no gauge of ${name} objects`)
  return metric.values.reduce((sum, { value }) => sum + value, 0)
}

export type ObjectsFunctions = typeof functions

serveCalls(functions)

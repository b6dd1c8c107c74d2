/** A process that holds three kinds on one pool, for `storage-failovers.long.test.ts`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { serveCalls } from '../../../support/processes/child-process.ts'

const TRAFFIC_INTERVAL_MS = 200
const QUERY_TIMEOUT_MS = 5_000

const [connectionString] = process.argv.slice(2)
// A small pool fills sooner.
const pool = new pg.Pool({ connectionString, max: 3 })
let lent = 0
pool.on('acquire', () => lent++).on('release', () => lent--)
const logger = { debug() {}, info() {}, warn() {}, error() {} }
const cluster = await Cluster.create({ bind: '127.0.0.1:0', logger })
const { storage } = postgres(pool, { schema: 'folkmoot', logger })
const kinds = ['wallets', 'carts', 'orders'].map((name) =>
  objects(cluster, name, { storage, initial: { count: 0 }, methods: { add: (state) => ++state.count } }),
)

/** The new count, or the code of the error's cause and whether the call may have run. */
function add(kind: number, key: string, timeout: number): Promise<unknown> {
  const counter = kinds[kind].get(key, { timeout })
  return counter.add().catch(({ cause, mayHaveRun }) => ({ code: cause?.code, mayHaveRun }))
}

const functions = {
  add,
  addToAll: (key: string, timeout: number) => Promise.all(kinds.map((_, kind) => add(kind, key, timeout))),
  startTraffic(prefix: string): void {
    let calls = 0
    setInterval(() => functions.addToAll(`${prefix} ${calls++ % 20}`, 5_000), TRAFFIC_INTERVAL_MS)
  },
  isFullOfLogins: () => pool.waitingCount > 0 && pool.idleCount === 0 && lent === 0,
  /** Whether a query of the application succeeds. On a pool that stays full, it would never settle. */
  query: () =>
    Promise.race([pool.query('SELECT 1').then(Boolean, () => false), sleep(QUERY_TIMEOUT_MS, false)]),
}

export type HolderFunctions = typeof functions

serveCalls(functions)

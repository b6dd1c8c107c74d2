/** An instance of a shop, whose storage shares the application's pool. Without a URL, it has no storage. */
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { type Methods, type ObjectStorage, type Objects, objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { addressOf, DETECTING } from '../../../support/local.ts'
import { serveCalls } from '../../../support/processes/child-process.ts'
import { keysOf, PATIENT, sumOf } from '../instance.ts'

interface Wallet {
  balance: number
  booked: number[]
}

const warnings: string[] = []
const alarms = { begun: 0, ended: 0 }
let cluster: Cluster
let pool: pg.Pool | undefined
let storage: ObjectStorage | undefined
let wallets: Wallets
/** Each run of `book` and `tip` appends its ID to this file. */
let runsFile: string | undefined

async function book(wallet: Wallet, id: number): Promise<number> {
  if (runsFile !== undefined) appendFileSync(runsFile, `${id}\n`)
  await sleep(20)
  if (!wallet.booked.includes(id)) wallet.balance += 1
  wallet.booked = [...wallet.booked.slice(-20), id]
  return wallet.balance
}

const METHODS = {
  book,
  tip: book,
  balance: (wallet) => wallet.balance,
  deposit: (wallet, amount: number) => (wallet.balance += amount),
  pid: () => process.pid,
} satisfies Methods<Wallet>

export type Wallets = Objects<typeof METHODS>

function trialsOf(work: (key: string) => unknown) {
  return objects(cluster, 'trials', {
    storage,
    initial: { endsAt: 0 },
    methods: { start: (trial, endsAt: number) => (trial.endsAt = endsAt) },
    alarmAt: ({ endsAt }) => endsAt || undefined,
    async alarm(trial) {
      alarms.begun += 1
      await work(this.key)
      trial.endsAt = 0
      alarms.ended += 1
    },
  })
}

const functions = {
  async start(url: string | undefined, seeds: string[] = [], runs?: string): Promise<string> {
    const note = (line: string): void => void warnings.push(line)
    cluster = await Cluster.create({
      ...DETECTING,
      nodeName: `process-${process.pid}`,
      bind: '127.0.0.1:0',
      threads: 'one',
      leavePropagateDelay: 50,
      logger: { debug() {}, info() {}, warn: note, error: note },
      seeds,
    })
    pool = url === undefined ? undefined : new pg.Pool({ connectionString: url })
    storage = pool && postgres(pool).storage
    runsFile = runs
    wallets = objects(cluster, 'wallets', {
      storage,
      initial: { balance: 0, booked: [] } as Wallet,
      methods: METHODS,
    })
    return addressOf(cluster)
  },

  /** Returns the different results. */
  callAll: async (keys: string[], method: 'deposit' | 'pid', amount = 0) => [
    ...new Set(await Promise.all(keys.map((key) => wallets.get(key, PATIENT)[method](amount)))),
  ],

  /** Each alarm runs a statement of 150 ms. Meanwhile, wallets get 10 calls a second. Returns their failures. */
  async endTrialsTogether(count: number) {
    const trials = trialsOf(() => pool?.query('SELECT pg_sleep(0.15)'))
    const startAll = (endsAt: number) =>
      Promise.all(keysOf(count).map((key) => trials.get(key, PATIENT).start(endsAt)))
    await startAll(0)
    await startAll(Date.now() + 3_000)
    const calls: Promise<unknown>[] = []
    const failures: string[] = []
    for (; alarms.ended < count; await sleep(100))
      calls.push(
        wallets
          .get(`지갑${calls.length % 20}`)
          .deposit(1)
          .catch((error: unknown) => failures.push(String(error))),
      )
    await Promise.all(calls)
    return { calls: calls.length, failures }
  },

  /** The alarm of one key in 100 takes 3 s. */
  holdTrials: () => void trialsOf((key) => key.endsWith('00') && sleep(3_000)),

  async drain(): Promise<string> {
    const { how } = await cluster.drain()
    await cluster.shutdown()
    return how
  },

  alarms: () => alarms,
  warnings: () => warnings.join('\n'),
  metric: (name: string) => sumOf(cluster, name),
}

export type ShopFunctions = typeof functions

serveCalls(functions)

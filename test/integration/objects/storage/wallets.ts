/** Members in the process of the test that hold one kind, whose states are in a database of their own. */
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type MethodContext, type ObjectStorage, objects, type StateOptions } from 'folkmoot/objects'
import { diagnose } from '../../../../src/agent/commands/doctor.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { sql } from '../../../support/servers/postgres-server.ts'
import { open } from '../../stores/postgres/stores.ts'

export interface Wallet {
  balance: number
  note?: unknown
  bonusAt?: number
}

export const BONUS = 100
/** Without a poll, all statements come from the calls of a test. */
export const WITHOUT_ALARMS = { alarm: undefined, alarmAt: undefined }

let members = 0

const METHODS = {
  deposit: (wallet: Wallet, amount = 1) => (wallet.balance += amount),
  balance: (wallet: Wallet) => wallet.balance,
  annotate: (wallet: Wallet, note: unknown) => void Object.assign(wallet, { note }),
  note: (wallet: Wallet) => wallet.note,
  grow: (wallet: Wallet) => void Object.assign(wallet, { note: 'x'.repeat(9_000_000) }),
  planBonus: (wallet: Wallet, bonusAt: number) => void Object.assign(wallet, { bonusAt }),
  cancelBonus: (wallet: Wallet) => delete wallet.bonusAt,
  refuse(wallet: Wallet): void {
    throw new Error(`only ${wallet.balance}`)
  },
  failHalfWay(wallet: Wallet): void {
    wallet.balance -= 1_000
    throw new Error('half-way')
  },
  empty(this: MethodContext, wallet: Wallet) {
    this.forget()
    return wallet.balance
  },
}

type Options = Partial<StateOptions<Wallet, typeof METHODS>>

export const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `지갑${i}`)

export function storageAt(...args: Parameters<typeof open>): ObjectStorage {
  return open(...args).store.storage
}

export async function loggedMember(t: TestContext, seed?: Cluster) {
  const warnings: string[] = []
  const note = (line: string) => void warnings.push(line)
  const cluster = await tolerantMember(t, {
    nodeName: `member-${++members}`,
    seeds: seed === undefined ? [] : [addressOf(seed)],
    leavePropagateDelay: 10,
    logger: { debug() {}, info() {}, warn: note, error: note },
  })
  return { cluster, warnings }
}

/** Without a `seed`, it is a cluster of its own, like one side of a partition. */
export async function startHolder(
  t: TestContext,
  storage: ObjectStorage | undefined,
  { seed, ...options }: Options & { seed?: Cluster } = {},
) {
  const { cluster, warnings } = await loggedMember(t, seed)
  /** The keys whose alarms have run here. */
  const rung: string[] = []
  const initial: Wallet = { balance: 0 }
  const wallets = objects(cluster, 'wallets', {
    storage,
    initial,
    methods: METHODS,
    alarmAt: (wallet) => wallet.bonusAt,
    alarm(wallet) {
      rung.push(this.key)
      wallet.balance += BONUS
      delete wallet.bonusAt
    },
    ...options,
  })
  return {
    cluster,
    warnings,
    rung,
    wallets,
    wallet: wallets.get('a'),
    depositAll: (keys: readonly string[]) => outcomesOf(keys.map((key) => wallets.get(key).deposit())),
    async stop(): Promise<string> {
      const { how } = await cluster.drain()
      await cluster.shutdown()
      return how
    },
    async doctor(): Promise<string> {
      const findings = (await diagnose(cluster, Date.now)).filter(({ about }) => about === 'objects')
      return findings.map(({ level, text }) => `${level} ${text}`).join('\n')
    },
    until: (name: string, wanted: number) =>
      eventually(`${name} is ${wanted}`, async () => (await metricOf(cluster, name)) === wanted, {
        every: 20,
      }),
  }
}

export async function metricOf(cluster: Cluster, name: string): Promise<number | undefined> {
  const metric = (await cluster.metrics()).find((one) => one.name === `folkmoot.objects.${name}`)
  return metric === undefined || metric.type === 'histogram' ? undefined : metric.values[0]?.value
}

/** The result, or `stale`, `unconfirmed`, `not run`, or else the message of the error. */
export function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.catch(({ cause, mayHaveRun, message }) => {
    if (cause?.code === 'ERR_OBJECT_STALE') return 'stale'
    if (cause?.code === 'ERR_OBJECT_UNCONFIRMED' && mayHaveRun) return 'unconfirmed'
    return mayHaveRun === false ? 'not run' : message
  })
}

/** The different outcomes of some calls. */
export async function outcomesOf(calls: readonly Promise<unknown>[]): Promise<unknown[]> {
  return [...new Set(await Promise.all(calls.map(outcomeOf)))]
}

/** By key. */
export async function balancesAt(url: string): Promise<Record<string, unknown>> {
  const rows = await sql(url, "SELECT key, state -> 'balance' AS balance FROM folkmoot_objects")
  return Object.fromEntries(rows.map(({ key, balance }) => [key, balance]))
}

export function each(keys: readonly string[], balance: number): Record<string, number> {
  return Object.fromEntries(keys.map((key) => [key, balance]))
}

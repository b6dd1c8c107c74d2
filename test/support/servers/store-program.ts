/**
 * A member that uses Consul, etcd or PostgreSQL. `StoreMember` (store-member.ts) starts it and
 * calls its functions.
 */

import { existsSync } from 'node:fs'
import { Cluster, type ClusterOptions } from 'folkmoot'
import {
  type ConsulNode,
  type ConsulOptions,
  type ConsulPoolOptions,
  consul,
  consulPool,
} from 'folkmoot/consul'
import { type Etcd, type EtcdOptions, etcd, TermOver } from 'folkmoot/etcd'
import { type Postgres, postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { serveCalls, wallClock } from '../processes/child-process.ts'

/** A term as its work saw it. Times are of `wallClock()`. */
export interface SeenTerm {
  readonly token: bigint
  readonly begunAt: number
  /** The time when its signal aborted; 0 while it leads. */
  endedAt: number
  /** Number of accepted writes. */
  writes: number
  /** `refused` if the store refused a write. */
  refusal: 'none' | 'refused'
}

/** Writes of a leader go to this key. Its value is the token. */
export const LEAD_KEY = 'test/leader'
const WRITE_EVERY = 100

let cluster: Cluster | undefined
let store: ConsulNode | Etcd | Postgres | undefined
const terms: SeenTerm[] = []

function member(): Cluster {
  if (cluster === undefined) throw new Error('there is no member yet')
  return cluster
}

function consulNode(): ConsulNode {
  if (store === undefined || !('registered' in store)) throw new Error('this member does not use Consul')
  return store
}

const functions = {
  /** Starts a member, as a node of Consul if `pool` is given. Returns its address. */
  async start(options: ClusterOptions, pool?: ConsulPoolOptions): Promise<string> {
    const preset = pool === undefined ? {} : consulPool(pool)
    cluster = await Cluster.create({ ...preset, ...options })
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  async join(seeds: readonly string[]): Promise<void> {
    await member().join(seeds)
  },

  useConsul(options: ConsulOptions): void {
    store = consul(member(), options)
  },

  useEtcd(options: EtcdOptions): void {
    store = etcd(options)
  },

  usePostgres(connectionString: string): void {
    store = postgres(new pg.Pool({ connectionString }))
  },

  /** Uses the store of another release, from the URL of its `lib/`. */
  async useReleased(library: string, kind: 'etcd' | 'postgres', url: string): Promise<void> {
    const released = await import(`${library}/${kind}.js`)
    store = released[kind](kind === 'etcd' ? { url } : new pg.Pool({ connectionString: url }))
  },

  async registered(): Promise<void> {
    await consulNode().registered()
  },

  async meet(pool: string): Promise<void> {
    if (store === undefined || !('meet' in store)) throw new Error('this member does not use etcd')
    await store.meet(member(), pool)
  },

  alive(): number {
    return member().members({ status: 'alive' }).length
  },

  async setTags(tags: Record<string, string>): Promise<void> {
    await member().setTags(tags)
  },

  /** Leads this name again and again. Its work writes the token, until its signal aborts. */
  leadFrom(name: string, ttl: number): void {
    const work: Parameters<Etcd['lead']>[1] = async (term) => {
      const seen: SeenTerm = {
        token: term.token,
        begunAt: wallClock(),
        endedAt: 0,
        writes: 0,
        refusal: 'none',
      }
      terms.push(seen)
      term.signal.addEventListener('abort', () => {
        seen.endedAt = wallClock()
      })
      for (;;) {
        await new Promise((resolve) => setTimeout(resolve, WRITE_EVERY))
        try {
          await term.write({ [LEAD_KEY]: String(term.token) })
          seen.writes += 1
        } catch (error) {
          if (error instanceof TermOver) seen.refusal = 'refused'
          throw error
        }
        if (term.signal.aborted) return
      }
    }
    void store?.lead(name, work, { ttl, ...(cluster !== undefined && { cluster }) })
  },

  terms(): readonly SeenTerm[] {
    return terms
  },

  /** Blocks the main thread, without using the CPU, until this file exists. */
  blockUntil(file: string): void {
    const { ppid } = process
    const cell = new Int32Array(new SharedArrayBuffer(4))
    while (!existsSync(file) && process.ppid === ppid) Atomics.wait(cell, 0, 0, 50)
  },

  async end(how: 'leave' | 'drain'): Promise<void> {
    await member()[how]()
    await member().shutdown()
  },
}

export type StoreFunctions = typeof functions

serveCalls(functions)

/** The candidates of one build. Each has a member, and wants to lead the same names. It judges nothing. */
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Folkmoot from 'folkmoot'
import type { LeadOptions } from 'folkmoot/etcd'
import { serveCalls } from '../../../support/processes/child-process.ts'
import { type Build, SILENT_LOGGER, specifierOf } from '../builds.ts'

const CHECKPOINT_INTERVAL_MS = 2_000

export type StoreName = 'etcd' | 'consul' | 'postgres'
export type Role = 'leader' | 'standby'

interface Term {
  readonly signal: AbortSignal
  /** PostgreSQL has none. */
  write?(values: Record<string, string>): Promise<unknown>
}

interface Store {
  lead(name: string, job: (term: Term) => Promise<void>, options: LeadOptions): Promise<unknown>
}

interface Candidate {
  readonly cluster: Folkmoot.Cluster
  readonly store: Store
  readonly counts: { leading: number; ended: number }
}

const candidates = new Map<Role, Candidate>()
let writesCheckpoints = false

function candidateOf(role: Role): Candidate {
  const candidate = candidates.get(role)
  if (candidate === undefined) throw new Error(`the ${role} has not started`)
  return candidate
}

async function openStore(
  build: Build,
  name: StoreName,
  url: string,
  cluster: Folkmoot.Cluster,
): Promise<Store> {
  const { [name]: open } = await import(specifierOf(build, name))
  const logger = SILENT_LOGGER
  if (name === 'etcd') return open({ url, logger })
  if (name === 'consul') return open(cluster, { url, logger })
  const pool = new (await import('pg')).Pool({ connectionString: url })
  return open(
    pool.on('error', () => undefined),
    { logger },
  )
}

const controls = {
  async start(role: Role, build: Build, store: StoreName, url: string): Promise<void> {
    const { Cluster }: typeof Folkmoot = await import(specifierOf(build, 'index'))
    const cluster = await Cluster.create({
      nodeName: role,
      bind: '127.0.0.1:0',
      threads: 'none',
      logger: SILENT_LOGGER,
    })
    candidates.set(role, {
      cluster,
      store: await openStore(build, store, url, cluster),
      counts: { leading: 0, ended: 0 },
    })
  },

  lead(role: Role, names: readonly string[], ttl: number): void {
    const { cluster, store, counts } = candidateOf(role)
    const job = async (name: string, term: Term): Promise<void> => {
      counts.leading++
      term.signal.addEventListener('abort', () => {
        counts.leading--
        counts.ended++
      })
      for (;;) {
        await sleep(CHECKPOINT_INTERVAL_MS, undefined, { signal: term.signal })
        if (writesCheckpoints)
          await term.write?.({ [`checkpoint/${name}`]: String(Date.now()) }).catch(() => undefined)
      }
    }
    // A call that rejects shows as a name without a leader.
    for (const name of names)
      store.lead(name, (term) => job(name, term), { cluster, ttl }).catch(() => undefined)
  },

  writeCheckpoints(isOn: boolean): void {
    writesCheckpoints = isOn
  },

  counts: (role: Role) => candidateOf(role).counts,

  async drain(role: Role): Promise<{ isDone: boolean; durationMs: number }> {
    const startedAt = performance.now()
    const { how } = await candidateOf(role).cluster.drain()
    return { isDone: how === 'done', durationMs: performance.now() - startedAt }
  },
}

export type Controls = typeof controls

serveCalls(controls)

/** An instance of a service with two kinds of counters, on this build or on the previous release. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ClusterOptions } from 'folkmoot'
import type { Objects } from 'folkmoot/objects'
import { addressOf } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

export type KindName = 'kept' | 'saved'

export interface Setup {
  readonly options: ClusterOptions
  readonly role: 'holder' | 'caller' | 'other service'
  /** Where the kind `saved` has its files. */
  readonly folder: string
  /** The URL of the previous release. */
  readonly release: string | undefined
}

export interface Outcome {
  readonly key: string
  /** Or the error. */
  readonly count: number | string
  readonly pid?: number
}

interface Counter {
  readonly key: string
  count: number
}

/** The tests are about losses, not about the time that an overloaded machine takes. */
const PATIENT = { timeout: 60_000 }

let cluster: Cluster
const kinds = new Map<KindName, Objects>()

async function call(kind: KindName, key: string): Promise<Outcome> {
  try {
    const reply = await kinds.get(kind)?.request(key, '', PATIENT)
    return { key, count: 'the kind is missing', ...reply?.json<object>() }
  } catch (error) {
    return { key, count: `${error}` }
  }
}

const functions = {
  /** Returns the address of the member. */
  async start({ options, role, folder, release }: Setup): Promise<string> {
    const library: typeof import('folkmoot') = await import(release ?? 'folkmoot')
    const { objects }: typeof import('folkmoot/objects') = await import(
      release === undefined ? 'folkmoot/objects' : new URL('objects.js', release).href
    )
    cluster = await library.Cluster.create(options)
    const fileOf = (key: string): string => join(folder, encodeURIComponent(key))
    const handle = (counter: Counter) => ({ count: ++counter.count, pid: process.pid })
    const save = ({ key, count }: Counter): void => writeFileSync(fileOf(key), String(count))
    if (role === 'caller')
      for (const name of ['kept', 'saved'] as const) kinds.set(name, objects(cluster, name))
    if (role !== 'holder') return addressOf(cluster)
    const kept = objects<Counter, number>(cluster, 'kept', {
      open: ({ key, state = 0 }) => ({ key, count: state }),
      handle,
      keep: ({ count }) => count,
    })
    const saved = objects<Counter>(cluster, 'saved', {
      open: ({ key }) => ({
        key,
        count: existsSync(fileOf(key)) ? Number(readFileSync(fileOf(key), 'utf8')) : 0,
      }),
      handle,
      save,
    })
    kinds.set('kept', kept).set('saved', saved)
    return addressOf(cluster)
  },

  call: (kind: KindName, keys: string[]) => Promise.all(keys.map((key) => call(kind, key))),

  /** The values of a metric of objects, one for each kind. */
  async metric(name: 'holders' | 'duplicates'): Promise<number[]> {
    // A process of a share has no metrics while its host is replaced.
    const metrics = await cluster
      .metrics()
      .catch((error) => (error.code === 'ERR_ACTOR_EXITED' ? [] : Promise.reject(error)))
    const metric = metrics.find((one) => one.name === `folkmoot.objects.${name}`)
    return metric === undefined || metric.type === 'histogram' ? [] : metric.values.map(({ value }) => value)
  },

  statusOf: (name: string) => cluster.member(name)?.status,

  async drain(): Promise<string> {
    const { how, error } = await cluster.drain({ deadline: 120_000 })
    await cluster.shutdown()
    return error === undefined ? how : `${error}`
  },
}

export type CounterFunctions = typeof functions

serveCalls(functions)

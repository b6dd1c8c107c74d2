/** A holder whose clocks the test moves. It has no threads, which would keep the real clocks. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { addressOf, DETECTING } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'
import { clockErrors, suspend } from './clocks.ts'
import { PATIENT, sumOf } from './instance.ts'

interface Counter {
  readonly key: string
  count: number
}

let cluster: Cluster
let counters: ReturnType<typeof countersOf>

/** With a folder, each counter is saved in a file. Otherwise it is kept in memory. */
function countersOf(folder: string | undefined, idleTimeout: number) {
  const fileOf = (key: string): string => join(String(folder), key)
  const load = (key: string): number =>
    folder !== undefined && existsSync(fileOf(key)) ? Number(readFileSync(fileOf(key), 'utf8')) : 0
  const save = ({ key, count }: Counter): void => {
    writeFileSync(fileOf(`${process.pid}`), String(count))
    renameSync(fileOf(`${process.pid}`), fileOf(key))
  }
  return objects(cluster, 'counters', {
    idleTimeout,
    open: ({ key, state }: { key: string; state?: number | undefined }): Counter => ({
      key,
      count: state ?? load(key),
    }),
    ...(folder === undefined ? { keep: ({ count }: Counter) => count } : { save }),
    methods: { add: (counter: Counter, amount: number) => (counter.count += amount), pid: () => process.pid },
  })
}

const functions = {
  async start(nodeName: string, seeds: string[], folder?: string, idleTimeout = 600_000): Promise<string> {
    cluster = await Cluster.create({ ...DETECTING, nodeName, bind: '127.0.0.1:0', threads: 'none', seeds })
    counters = countersOf(folder, idleTimeout)
    return addressOf(cluster)
  },

  /** Returns the different counts. */
  add: async (keys: string[], amount: number) => [
    ...new Set(await Promise.all(keys.map((key) => counters.get(key, PATIENT).add(amount)))),
  ],
  pids: (keys: string[]) => Promise.all(keys.map((key) => counters.get(key, PATIENT).pid())),
  join: async (address: string) => void (await cluster.join([address])),
  drain: async () => (await cluster.drain()).how,
  statusOf: (name: string) => cluster.member(name)?.status,
  metric: (name: string) => sumOf(cluster, name),
  moveClock: (clock: keyof typeof clockErrors, milliseconds: number) => (clockErrors[clock] += milliseconds),
  suspend,
}

export type ClocksFunctions = typeof functions

serveCalls(functions)

/** An instance of a service that calls the owners of keys all the time. The argument names its build. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ClusterOptions, LocalKeys } from 'folkmoot'
import { serveCalls } from '../../../support/processes/child-process.ts'

const library: { Cluster: typeof Cluster } = await import(process.argv[2])
const tags = { role: 'web' }
const CALL_INTERVAL_MS = 10

let cluster: Cluster
let isCalling = true
let calling: Promise<void>
let calls = 0
const failures: string[] = []
const responders = new Set<string>()

async function callOwners(): Promise<void> {
  for (; isCalling; calls++) {
    try {
      responders.add(
        (await cluster.requestOwner(`user-${calls}`, 'greet', '', { tags, timeout: 30_000 })).from,
      )
    } catch (error) {
      failures.push(String(error))
    }
    await sleep(CALL_INTERVAL_MS)
  }
}

const functions = {
  async start(options: ClusterOptions): Promise<void> {
    cluster = await library.Cluster.create({ ...options, tags, ready: false })
    cluster.subscribe('greet', () => 'hello')
    if (options.seeds !== undefined) await cluster.waitForJoin()
    await cluster.setReady()
    calling = callOwners()
  },

  /** The number of members that have responded since the last call with `isReset`. */
  responders(isReset: boolean): number {
    if (isReset) responders.clear()
    return responders.size
  },

  setLocal: (change: LocalKeys) => cluster.keys.setLocal(change),

  rotate: async (key: string) => void (await cluster.keys.rotate(key, { grace: 500 })),
  fingerprints: () => cluster.keys.fingerprints(),
  address: () => `${cluster.localMember().address}:${cluster.localMember().port}`,
  /** Takes the errors of the calls that have failed so far. */
  takeFailures: () => failures.splice(0),

  /** Returns its number of calls, and the errors of those that failed. */
  async stop(): Promise<{ calls: number; failures: string[] }> {
    isCalling = false
    await calling
    await cluster.drain()
    await cluster.shutdown()
    return { calls, failures }
  },
}

export type CallingFunctions = typeof functions

serveCalls(functions)

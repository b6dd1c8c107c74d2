/** An instance under load. All instances append what they see to one file, which orders it. */
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ActorExited, Cluster, type ClusterOptions } from 'folkmoot'
import type { Objects } from 'folkmoot/objects'
import { keysOf, openKinds, READ, sleep } from '../../support/objects/lists.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const KEYS = keysOf(8)
const CALLS_IN_FLIGHT = 2
/** The test is about failures, not about the time that an overloaded machine takes. */
const PATIENT = { timeout: 120_000 }

let cluster: Cluster
let kindOf: (key: string) => Objects
let isStopping = false
let loops: Promise<unknown>

const functions = {
  /** Returns the address of the member. The IDs of its calls begin after `firstId`. */
  async start(id: string, firstId: number, folder: string, options: ClusterOptions): Promise<string> {
    const record = (...event: unknown[]) =>
      appendFileSync(join(folder, 'history'), `${JSON.stringify(event)}\n`)
    const fileOf = (key: string) => join(folder, encodeURIComponent(key))
    let lastId = firstId
    cluster = await Cluster.create(options)
    kindOf = openKinds(cluster, id, {
      idleTimeout: 1_000,
      concurrency: 1,
      load: (key) => (existsSync(fileOf(key)) ? JSON.parse(readFileSync(fileOf(key), 'utf8')) : []),
      save(key, list) {
        writeFileSync(fileOf(id), JSON.stringify(list))
        renameSync(fileOf(id), fileOf(key))
      },
      onOpen: (key) => record('onOpen', id, key),
      onClose: (key, reason) => record('onClose', id, key, reason),
    })
    const loop = async (): Promise<void> => {
      for (; !isStopping; await sleep(Math.random() * 100)) {
        const [call, key] = [++lastId, KEYS[Math.floor(Math.random() ** 2 * KEYS.length)]]
        try {
          const [position, process] = (await kindOf(key).request(key, call, PATIENT)).json<[number, string]>()
          record('onConfirmed', { id: call, key, position, process })
        } catch (error) {
          record('onFailed', call, `${error}`, Object(error).mayHaveRun)
        }
      }
    }
    loops = Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, loop))
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  read: () =>
    Promise.all(
      KEYS.map(
        async (key): Promise<[string, number[]]> => [
          key,
          (await kindOf(key).request(key, READ, PATIENT)).json(),
        ],
      ),
    ),

  /** The number of holders that it lists, for each kind. */
  async holders(): Promise<number[]> {
    // A command that is in flight fails when the host of the share crashes.
    const metrics = await cluster
      .metrics()
      .catch((error: unknown) => (error instanceof ActorExited ? [] : Promise.reject(error)))
    const metric = metrics.find(({ name }) => name === 'folkmoot.objects.holders')
    return metric?.type === 'gauge' ? metric.values.map(({ value }) => value) : [0]
  },

  async drain(): Promise<string> {
    const until = (): unknown => {
      isStopping = true
      return loops
    }
    const { how, error } = await cluster.drain({ until, deadline: 120_000 })
    await cluster.shutdown()
    return error === undefined ? how : `${error}`
  },
}

export type ObjectFunctions = typeof functions

serveCalls(functions)

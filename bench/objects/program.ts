/** One member of the benchmark of objects. It holds counters, or calls them. */
import type { Cluster } from 'folkmoot'
import type { Objects } from 'folkmoot/objects'
import { PackedCluster, packed } from '../../test/support/measured/packed.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { heldBytes } from '../../test/support/processes/process-cost.ts'
import { KEY, WORKERS } from '../wide/values.ts'

const IN_FLIGHT = 32
const PATIENT = { timeout: 120_000 }
const TO_OWNER = { ...WORKERS, ...PATIENT }

export type Method = 'objects()' | 'requestOwner()'

let cluster: Cluster
let counters: Objects
let opened = 0
let onOpened = (): void => undefined

/** Both methods increment a counter, and respond with it. */
function hold(objects: typeof import('folkmoot/objects').objects): Objects {
  const counts = new Map<string, { count: number }>()
  cluster.subscribe('count', (message) => {
    const key = message.text()
    const counter = counts.get(key) ?? { count: 0 }
    counts.set(key, counter)
    return ++counter.count
  })
  return objects<{ count: number }, number>(cluster, 'counters', {
    ...WORKERS,
    open({ state = 0 }) {
      opened += 1
      onOpened()
      return { count: state }
    },
    handle: (counter) => ++counter.count,
    keep: ({ count }) => count,
    idleTimeout: Number.POSITIVE_INFINITY,
    maxObjects: 2_000_000,
  })
}

const functions = {
  async start(nodeName: string, role: 'holder' | 'caller', seeds: string[], ready: boolean): Promise<string> {
    const { objects } = await packed('objects')
    const tags = role === 'holder' ? WORKERS.tags : {}
    const bind = '127.0.0.1:0'
    cluster = await PackedCluster.create({ nodeName, bind, seeds, tags, ready, encryptionKeys: [KEY] })
    counters = role === 'holder' ? hold(objects) : objects(cluster, 'counters', WORKERS)
    return `127.0.0.1:${cluster.localMember().port}`
  },

  /** Makes `count` calls, which cycle through so many keys. */
  async call(method: Method, count: number, keys: number): Promise<void> {
    let next = 0
    const callInTurn = async (): Promise<void> => {
      while (next < count) {
        const key = `user ${next++ % keys}`
        const reply = await (method === 'objects()'
          ? counters.request(key, 'add', PATIENT)
          : cluster.requestOwner(key, 'count', key, TO_OWNER))
        reply.json()
      }
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, callInTurn))
  },

  heldBytes: (): number => heldBytes(() => globalThis.gc?.()),

  /** Becomes ready, and resolves when it has opened so many objects. */
  async take(count: number): Promise<void> {
    void cluster.setReady()
    await new Promise<void>((resolve) => {
      onOpened = () => void (opened === count && resolve())
    })
  },

  drain: async (): Promise<string> => (await cluster.drain({ deadline: PATIENT.timeout })).how,
}

export type ObjectsFunctions = typeof functions

serveCalls(functions)

/** A process with one member that records its user events: see `judged-processes.ts`. */

import type { Cluster, ClusterOptions } from 'folkmoot'
import { EventRecorder } from '../event-recorder.ts'
import { serveCalls } from '../processes/child-process.ts'
import type { EventRecord } from '../simulated/event-rule.ts'

const library: typeof import('folkmoot') = await import(process.argv[2])
const records: EventRecord[] = []
let cluster: Cluster
let recorder: EventRecorder

async function send(name: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) if (!(await recorder.send(name))) throw new Error(`${name} was rejected`)
}

const functions = {
  /** Returns the address. `event` is sent as soon as `create()` has resolved. */
  async start(options: ClusterOptions, event: string): Promise<string> {
    cluster = await library.Cluster.create({ trustedNetwork: true, ...options })
    cluster.on('fatal', (error) => console.error(error))
    const { name, address, port } = cluster.localMember()
    recorder = new EventRecorder(cluster, { process: name, add: (record) => records.push(record) })
    if (event !== '') await send(event, 1)
    return `${address}:${port}`
  },
  /** Awaits each call. */
  send,
  /** A short program. */
  async runJob(seed: string, count: number): Promise<void> {
    await cluster.join([seed])
    await send('done', count)
    await cluster.shutdown()
    recorder.record({ type: 'exited', isFlushed: true })
  },
  alive: (): number => cluster.members({ status: 'alive' }).length,
  queuedEvents: async (): Promise<number> => (await cluster.stats()).gossip.event_queue,
  takeRecords: (): EventRecord[] => records.splice(0),
}

export type JudgedFunctions = typeof functions
serveCalls(functions)

/** A member that sends and handles messages. `MessagingProcess` starts it and calls its functions. */

import { readSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { serveCalls } from './child-process.ts'
import { heldBytes } from './process-cost.ts'

/** The first argument names the build of Folkmoot to run. */
const library: { Cluster: typeof Cluster } = await import(process.argv[2])
const WORK_MS = 20

let cluster: Cluster
let isFlooding = false
const seen: unknown[] = []
const warnings: string[] = []
process.on('warning', ({ name, message }) => name === 'FolkmootWarning' && warnings.push(message))
const counts = { held: 0, worked: 0, received: 0, lost: 0, failures: 0 }

const functions = {
  /** Returns the address of the member as `ip:port`. */
  async start(options: ClusterOptions, seeds: readonly string[]): Promise<string> {
    cluster = await library.Cluster.create({ trustedNetwork: true, bind: '127.0.0.1:0', ...options })
    cluster.on('messages-lost', () => counts.lost++)
    cluster.on('member-failed', () => counts.failures++)
    cluster.subscribe('echo', ({ payload }) => payload)
    cluster.subscribe('flood', () => void counts.received++)
    cluster.subscribe('hold', () => new Promise(() => counts.held++))
    cluster.subscribe('work', async ({ payload }) => {
      counts.worked += 1
      await sleep(WORK_MS)
      return payload
    })
    cluster.subscribe('reply', (message) => void cluster.publish(message.text(), 'reply'))
    if (seeds.length > 0) await cluster.join([...seeds])
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  counts: () => counts,

  warnings: () => warnings,

  subscribe: (topic: string, response: string = topic) => cluster.subscribe(topic, () => response).ready,

  /** Records the messages of a topic, for `seen()`. */
  record: (topic: string) =>
    cluster.subscribe(
      topic,
      (message) => void seen.push([message.text(), message.subject, { ...message.headers }]),
    ).ready,

  seen: () => seen,

  publish: (topic: string, text: string) => cluster.publish(topic, text),

  async publishAndCrash(topic: string): Promise<void> {
    await cluster.publish(topic, 'last')
    process.kill(process.pid, 'SIGKILL')
  },

  /** Returns whether the request was answered. */
  request: (name: string, topic: string, bytes: number, timeout: number) =>
    cluster.request(name, topic, Buffer.alloc(bytes), { timeout }).then(
      () => true,
      () => false,
    ),

  async setKeys(encryptionKeys: string[]): Promise<void> {
    await cluster.keys.setLocal({ encryptionKeys })
  },

  shutdown: () => cluster.shutdown(),

  /** Resolves when a link to that member is open. */
  async connect(name: string): Promise<void> {
    await cluster.waitFor({ name }, 1)
    await cluster.request(name, 'echo', '', { timeout: 60_000 })
  },

  /** Publishes `count` messages, or until `stopFlood()`. Returns their number. */
  async flood(bytes: number, count = Number.POSITIVE_INFINITY): Promise<number> {
    const payload = Buffer.alloc(bytes)
    let sent = 0
    for (isFlooding = true; isFlooding && sent < count; sent++)
      await cluster.publish('flood', payload, { tags: { flooded: 'yes' } })
    return sent
  },

  stopFlood(): void {
    isFlooding = false
  },

  /** The bytes in the heap and in buffers of the main thread. */
  heldBytes: () => heldBytes(() => globalThis.gc?.()),

  /** Blocks the main thread after this call has returned, until standard input has a byte. */
  block(thenPublishes?: string): void {
    setImmediate(() => {
      readSync(0, Buffer.alloc(1))
      if (thenPublishes !== undefined) void cluster.publish(thenPublishes, '')
    })
  },

  /** Returns the number of requests on the topic `work` that it has handled. */
  async drain(): Promise<number> {
    const { how } = await cluster.drain()
    await cluster.shutdown()
    if (how !== 'done') throw new Error(`the drain ended by ${how}`)
    return counts.worked
  },
}

export type MessagingFunctions = typeof functions

serveCalls(functions)

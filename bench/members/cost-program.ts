/**
 * A program that only holds a member, or something to compare it with:
 * `node cost-program.js nothing|workers|THREADS`. It prints the cost of its process as JSON.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import type { Threads } from 'folkmoot'

/**
 * `workers` are three worker threads that wait for messages, which is the least that
 * three threads cost.
 */
export type Held = 'nothing' | 'workers' | Threads

export interface ProcessCost {
  /**
   * The processor time of all threads in milliseconds, from the start of the process until a second
   * after `create()` has resolved.
   */
  cpu: number
  /** The milliseconds from the import until `create()` has resolved. */
  ready: number
  /** The resident bytes two seconds later. */
  memory: number
}

const EMPTY = `require('node:worker_threads').parentPort.on('message', () => {})`
const AFTERWARDS = 1_000
const SETTLED = 2_000
const MILLI = 1_000

async function hold(held: Held): Promise<void> {
  if (held === 'nothing') return
  if (held === 'workers') {
    const workers = Array.from({ length: 3 }, () => new Worker(EMPTY, { eval: true }))
    await Promise.all(workers.map((worker) => once(worker, 'online')))
    return
  }
  const { PackedCluster } = await import('../../test/support/measured/packed.ts')
  await PackedCluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: held })
}

const isHeld = (text: string): text is Held =>
  ['nothing', 'workers', 'per-actor', 'one', 'none'].includes(text)

const [, , held = ''] = process.argv
if (!isHeld(held)) throw new Error(`nothing to hold: ${held}`)
const startedAt = performance.now()
await hold(held)
const ready = performance.now() - startedAt
await sleep(AFTERWARDS)
const { user, system } = process.cpuUsage()
await sleep(SETTLED)
const cost: ProcessCost = { cpu: (user + system) / MILLI, ready, memory: process.memoryUsage.rss() }
console.log(JSON.stringify(cost))
process.exit()

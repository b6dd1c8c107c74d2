/** The responder or the caller of one release. It uses only the public API of 0.5.0, and judges nothing. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Folkmoot from 'folkmoot'
import { serveCalls } from '../../support/processes/child-process.ts'
import type { Workload } from './workloads.ts'

const HELLO_TIMEOUT_MS = 60_000

let cluster: Folkmoot.Cluster
let server: Server | undefined
let taskTimer: NodeJS.Timeout | undefined
const ownWork = { pages: 0, tasks: 0 }
const cell = new Int32Array(new SharedArrayBuffer(4))

/** Blocks the thread as computing does, but needs no core, for which the releases would compete. */
function block(durationMs: number): void {
  if (durationMs > 0) Atomics.wait(cell, 0, 0, durationMs)
}

function repeat(task: NonNullable<Workload['task']>): void {
  taskTimer = setTimeout(() => {
    block(task.workMs)
    ownWork.tasks++
    repeat(task)
  }, task.pauseMs)
}

const controls = {
  /** Returns the member's port. */
  async start(library: string, options: Folkmoot.ClusterOptions): Promise<number> {
    const { Cluster }: typeof Folkmoot = await import(library)
    const logger = { debug() {}, info() {}, warn() {}, error: console.error }
    cluster = await Cluster.create({ ...options, bind: '127.0.0.1:0', logger })
    cluster.subscribe('hello', () => '')
    return cluster.localMember().port
  },

  /** Joins the responder, and opens the link to it. */
  async connect(port: number): Promise<void> {
    await cluster.join([`127.0.0.1:${port}`])
    await cluster.request('responder', 'hello', '', { timeout: HELLO_TIMEOUT_MS })
  },

  /** Starts the handler and the responder's own work. Returns the port of its HTTP server. */
  async serve({ ioMs, computeMs, http, task }: Workload): Promise<number> {
    const compute = (message: Folkmoot.Message) => {
      block(computeMs)
      return message.text()
    }
    cluster.subscribe('work', ioMs === 0 ? compute : (message) => sleep(ioMs, message).then(compute))
    if (task !== undefined) repeat(task)
    server = createServer((_, response) => {
      block(http?.pageMs ?? 0)
      ownWork.pages++
      response.end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return Object(server.address()).port
  },

  /** Sends a request at each of these times, without waiting for earlier responses. */
  async send(times: readonly number[], timeout: number) {
    const result = { answered: 0, slowestMs: 0, failures: new Map<string, number>() }
    const fail = (reason: string) => result.failures.set(reason, (result.failures.get(reason) ?? 0) + 1)
    const request = async (text: string) => {
      const sentAt = performance.now()
      const reply = await cluster.request('responder', 'work', text, { timeout })
      result.slowestMs = Math.max(result.slowestMs, performance.now() - sentAt)
      if (reply.text() === text) result.answered++
      else fail('wrong response')
    }
    const startedAt = performance.now()
    const requests: Promise<unknown>[] = []
    for (const [number, at] of times.entries()) {
      const earlyMs = startedAt + at - performance.now()
      if (earlyMs > 0) await sleep(earlyMs)
      requests.push(request(String(number)).catch((error) => fail(error.reason ?? String(error))))
    }
    await Promise.all(requests)
    return result
  },

  /** The responder's own work since the last call. */
  takeOwnWork() {
    const taken = { ...ownWork }
    Object.assign(ownWork, { pages: 0, tasks: 0 })
    return taken
  },

  async stop(): Promise<void> {
    clearTimeout(taskTimer)
    server?.close().closeAllConnections()
    await cluster.shutdown()
  },
}

export type Controls = typeof controls

serveCalls(controls)

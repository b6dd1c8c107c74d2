/** One process of the overload scenarios. It uses only the public API, and judges nothing. */
import { tracingChannel } from 'node:diagnostics_channel'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type * as Folkmoot from 'folkmoot'
import { ConnectionPool } from '../../support/overload/connection-pool.ts'
import { serveHealth } from '../../support/overload/health-check.ts'
import { closedLoop, openLoop } from '../../support/overload/loops.ts'
import { serveCalls, wallClock } from '../../support/processes/child-process.ts'
import { type Call, CONNECTIONS, type Run, type Service, type Traffic, UNPACED_CALLS } from './history.ts'

/** A payload begins with the number of its call, and the cost of its handler in ms. */
const COST_OFFSET = 4
const RESPONDERS = { tags: { role: 'responder' } }

let folkmoot: typeof Folkmoot
let cluster: Folkmoot.Cluster
const errors: string[] = []
const runs: Run[] = []
let finished = 0
let sent = 0
let isSending = false
/** The work of handlers in this turn of the event loop, and the most in any turn after the first calls. */
const turn = { workMs: 0, maxWorkMs: 0 }

const cell = new Int32Array(new SharedArrayBuffer(4))

/** Blocks the thread without taking a core from other tests. */
function block(durationMs: number): number {
  if (turn.workMs === 0)
    setImmediate(() => {
      turn.workMs = 0
    })
  turn.workMs += durationMs
  if (finished >= UNPACED_CALLS) turn.maxWorkMs = Math.max(turn.maxWorkMs, turn.workMs)
  const startedAt = performance.now()
  Atomics.wait(cell, 0, 0, durationMs)
  return performance.now() - startedAt
}

function handlerOf({ work }: Service): Folkmoot.MessageHandler {
  const pool = new ConnectionPool(CONNECTIONS)
  return async (message) => {
    const head = new DataView(message.payload.buffer, message.payload.byteOffset)
    const run: Run = { call: `${message.source} ${head.getUint32(0)}`, workMs: 0, endedAt: undefined }
    runs.push(run)
    const costMs = head.getUint8(COST_OFFSET)
    run.workMs = await (work === 'pool' ? pool.query(costMs) : nextTurn(costMs).then(block))
    run.endedAt = wallClock()
    finished++
    // The handler retains the payload until here, as one that stores it would.
    return message.payload.length
  }
}

/** The calls of `requestOwner()` by their payloads, which the trace of each attempt names. */
const ownerCalls = new WeakMap<object, Call>()
const tracedRequests = tracingChannel('folkmoot:request').start

function countAttempt(trace: unknown): void {
  const call = ownerCalls.get(Object(trace).payload)
  if (call !== undefined) call.attempts++
}

/** Returns a function that makes one call, and adds it to `calls`. */
function callerOf(
  { to, topic, timeoutMs, costsMs, bytes = 200 }: Traffic,
  calls: Call[],
): () => Promise<void> {
  const payload = Buffer.alloc(bytes)
  const { name } = cluster.localMember()
  const send = (call: Call, number: number) => {
    payload.writeUint32BE(number)
    payload[COST_OFFSET] = costsMs[number % costsMs.length]
    if (to !== 'owners') {
      call.attempts = 1
      return cluster.request(to, topic, payload, { timeout: timeoutMs })
    }
    const view = payload.subarray()
    ownerCalls.set(view, call)
    return cluster.requestOwner(String(number), topic, view, { ...RESPONDERS, timeout: timeoutMs })
  }
  if (to === 'owners' && !tracedRequests.hasSubscribers) tracedRequests.subscribe(countAttempt)
  return async () => {
    const number = sent++
    const id = `${name} ${number}`
    const call: Call = { id, attempts: 0, sentAt: wallClock(), outcome: 'answered', mayHaveRun: true }
    calls.push(call)
    try {
      await send(call, number)
    } catch (error) {
      if (!(error instanceof folkmoot.RequestFailed)) throw error
      call.outcome = error.reason
      call.mayHaveRun = error.mayHaveRun
    }
  }
}

const controls = {
  /** `claimedLimit` stands in for a cgroup. */
  async start(library: string, options: Folkmoot.ClusterOptions, claimedLimit: number | undefined) {
    if (claimedLimit !== undefined) process.constrainedMemory = () => claimedLimit
    folkmoot = await import(library)
    const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => errors.push(line) }
    cluster = await folkmoot.Cluster.create({ ...options, bind: '127.0.0.1:0', logger })
    const { port } = cluster.localMember()
    return { port, healthPort: await serveHealth(), memoryLimit: process.constrainedMemory() }
  },

  async join(ports: readonly number[]): Promise<void> {
    await cluster.join(ports.map((port) => `127.0.0.1:${port}`))
  },

  async serve(service: Service): Promise<void> {
    const { topic, concurrency } = service
    await cluster.subscribe(topic, handlerOf(service), concurrency === undefined ? {} : { concurrency }).ready
  },

  /** Sends until `stop` is called, and resolves when all calls have ended. */
  async send(traffic: Traffic): Promise<Call[]> {
    const calls: Call[] = []
    const call = callerOf(traffic, calls)
    const pending: Promise<void>[] = []
    const { pace } = traffic
    isSending = true
    if ('inFlight' in pace) await closedLoop(pace.inFlight, () => isSending, call)
    else if ('burst' in pace) pending.push(...Array.from({ length: pace.burst }, call))
    else
      await openLoop(
        pace.perSecond,
        () => isSending,
        () => pending.push(call()),
      )
    await Promise.all(pending)
    return calls
  },

  stop(): void {
    isSending = false
  },

  /** Awaits each message, as the guide asks. The members and the topics take turns. */
  async publish(
    names: readonly string[],
    topics: readonly string[],
    count: number,
    bytes: number,
    costMs: number,
  ) {
    const payload = Buffer.alloc(bytes)
    payload[COST_OFFSET] = costMs
    for (let i = 0; i < count; i++) {
      payload.writeUint32BE(sent++)
      const topic = topics[Math.floor(i / names.length) % topics.length]
      await cluster.publish(topic, payload, { name: names[i % names.length] })
    }
  },

  drain: async () => (await cluster.drain({ deadline: 60_000 })).how,
  alive: () => cluster.members({ status: 'alive' }).length,
  finished: () => finished,
  sent: () => sent,
  report: () => ({ runs, errors, maxTurnWorkMs: turn.maxWorkMs }),
}

export type Controls = typeof controls

serveCalls(controls)

/** The responder or the caller of one build. It judges nothing, and needs only the public API. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import type * as Folkmoot from 'folkmoot'
import { Draws } from '../../../support/draws.ts'
import { serveCalls } from '../../../support/processes/child-process.ts'
import { SILENT_LOGGER } from '../builds.ts'
import type { HistoryKey } from '../compare.ts'
import { Backend } from './backend.ts'
import { durationOf, type Load, sendTimesOf, type Workload, workloadOf } from './workloads.ts'

const HELLO_TIMEOUT_MS = 60_000
const TURN_SAMPLE_MS = 10

export interface Addresses {
  readonly queryPort: number
  readonly databaseUrl: string | undefined
}

let cluster: Folkmoot.Cluster
let backend: Backend | undefined
let stopped = new AbortController()
const observed = { pages: 0, tasks: 0, longestTurnMs: 0, hasWarned: false }

async function repeat(
  { workMs, pauseMs, isIrregular }: NonNullable<Workload['task']>,
  own: Backend,
): Promise<void> {
  for (const { signal } = stopped; !signal.aborted; observed.tasks++) {
    await (pauseMs > 0 ? sleep(pauseMs) : nextTurn())
    own.block(isIrregular ? workMs * own.draws.next() ** 2 : workMs)
  }
}

async function watchTurns(): Promise<void> {
  for (const { signal } = stopped; !signal.aborted; ) {
    const startedAt = performance.now()
    await sleep(TURN_SAMPLE_MS)
    // A timer can fire while other timers still keep the event loop from its sockets.
    await nextTurn()
    observed.longestTurnMs = Math.max(observed.longestTurnMs, performance.now() - startedAt)
  }
}

const controls = {
  /** Returns the member's port. */
  async start(library: string, options: Folkmoot.ClusterOptions): Promise<number> {
    const { Cluster }: typeof Folkmoot = await import(library)
    stopped = new AbortController()
    const warn = (line: string): void => {
      observed.hasWarned ||= line.includes('is overloaded')
    }
    const logger = { ...SILENT_LOGGER, warn, error: console.error }
    cluster = await Cluster.create({ ...options, bind: '127.0.0.1:0', logger })
    // Calls that outlast a workload fail when its database is closed.
    cluster.on('handler-failed', () => undefined)
    cluster.subscribe('hello', () => '')
    return cluster.localMember().port
  },

  /** Joins the responder, and opens the link to it. */
  async connect(port: number): Promise<void> {
    await cluster.join([`127.0.0.1:${port}`])
    await cluster.request('responder', 'hello', '', { timeout: HELLO_TIMEOUT_MS })
  },

  /** Starts the handlers and the responder's own work. Returns the port of its HTTP server. */
  async serve(
    key: HistoryKey,
    { queryPort, databaseUrl }: Addresses,
    concurrency: number | undefined,
  ): Promise<number> {
    const { loads, handler, http, task } = workloadOf(key)
    const own = new Backend(queryPort, new Draws(key.seed, key.index))
    backend = own
    if (databaseUrl !== undefined) await own.openDatabase(databaseUrl)
    const respond = (message: Folkmoot.Message): string | Promise<string> => {
      own.calls++
      const result = handler(own, Number.parseInt(message.text(), 10))
      return result instanceof Promise ? result.then(() => message.text()) : message.text()
    }
    const topics = Math.max(...loads.map(({ firstTopic, topics }) => firstTopic + topics))
    for (let i = 0; i < topics; i++) {
      // A further topic has a handler that only waits, which gets no limit.
      if (concurrency === undefined || i >= loads[0].topics) cluster.subscribe(`work-${i}`, respond)
      else cluster.subscribe(`work-${i}`, respond, { concurrency })
    }
    if (task !== undefined) void repeat(task, own)
    const server = createServer((_, response) => {
      own.block(http?.pageMs ?? 0)
      observed.pages++
      response.end()
    }).listen(0, '127.0.0.1')
    stopped.signal.addEventListener('abort', () => server.close().closeAllConnections())
    await once(server, 'listening')
    return Object(server.address()).port
  },

  /** Tells the responder that the requests are about to start. */
  begin(key: HistoryKey): void {
    const workload = workloadOf(key)
    const { pause } = workload
    if (pause !== undefined) setTimeout(() => backend?.block(pause.durationMs), pause.startMs)
    if (backend !== undefined) backend.endsAt = performance.now() + durationOf(workload)
    Object.assign(observed, { pages: 0, tasks: 0, longestTurnMs: 0, hasWarned: false })
    void watchTurns()
  },

  /** Sends each request at its time, without waiting for earlier responses. */
  async send(key: HistoryKey) {
    const result = { sent: 0, answered: 0, slowestMs: 0, hasFailures: false, timedOut: 0 }
    const request = async ({ firstTopic, topics, value, timeoutMs, isJudged }: Load, number: number) => {
      const [topic, text, sentAt] = [
        `work-${firstTopic + (number % topics)}`,
        `${value} ${number}`,
        performance.now(),
      ]
      const reply = await cluster
        .request('responder', topic, text, { timeout: timeoutMs })
        .catch((error: unknown) => {
          result.hasFailures = true
          if (isJudged && Object(error).reason === 'timeout') result.timedOut++
          return undefined
        })
      if (!isJudged) return
      result.sent++
      if (reply?.text() !== text) return
      result.answered++
      result.slowestMs = Math.max(result.slowestMs, performance.now() - sentAt)
    }
    const startedAt = performance.now()
    const offer = async (load: Load, position: number): Promise<void> => {
      const requests: Promise<void>[] = []
      for (const at of sendTimesOf(load, new Draws(key.seed, key.index, position))) {
        const earlyMs = startedAt + at - performance.now()
        if (earlyMs > 0) await sleep(earlyMs)
        requests.push(request(load, requests.length))
      }
      await Promise.all(requests)
    }
    await Promise.all(workloadOf(key).loads.map(offer))
    return result
  },

  /** The responder's own work and its longest turn since `begin()`. */
  async observe() {
    // The turn that has just ended may not be recorded yet.
    await sleep(TURN_SAMPLE_MS)
    await nextTurn()
    return observed
  },

  async stop(): Promise<void> {
    stopped.abort()
    await Promise.all([cluster.shutdown(), backend?.close()])
  },
}

export type Controls = typeof controls

serveCalls(controls)

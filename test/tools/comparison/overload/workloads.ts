/** Requests, their handlers and the other work of their responder. Times are in ms. */
import { readFile } from 'node:fs'
import { devNull } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Draws } from '../../../support/draws.ts'
import type { HistoryKey } from '../compare.ts'
import type { Backend } from './backend.ts'

export interface Load {
  /** All requests at once, or at random times for a while. */
  readonly requests: { burst: number } | { perSecond: number; durationMs: number }
  readonly startMs: number
  readonly timeoutMs: number
  /** The handler's argument. */
  readonly value: number
  /** The load is spread over this many topics, from `firstTopic` on. */
  readonly topics: number
  readonly firstTopic: number
  /** False for a load that only prepares or disturbs another one. */
  readonly isJudged: boolean
}

export interface Workload {
  readonly loads: readonly Load[]
  /** It is synchronous unless it returns a promise. */
  readonly handler: (backend: Backend, value: number) => unknown
  /** Clients of the responder's own HTTP server. A page blocks the thread, and its client then pauses. */
  readonly http?: { clients: number; pageMs: number; pauseMs: number } | undefined
  /** The responder's own task, which runs again and again. An irregular one mostly takes less than `workMs`. */
  readonly task?: { workMs: number; pauseMs: number; isIrregular?: true } | undefined
  /** A single pause of the responder, as for a garbage collection. */
  readonly pause?: { startMs: number; durationMs: number }
  /** A real server. The handler then really computes. */
  readonly database?: 'redis' | 'postgres'
}

const DEFAULTS = { startMs: 0, timeoutMs: 1_000, value: 0, topics: 1, firstTopic: 0, isJudged: true }
const burst = (count: number, more: Partial<Load> = {}): Load => ({
  ...DEFAULTS,
  requests: { burst: count },
  ...more,
})
const steady = (perSecond: number, durationMs: number, more: Partial<Load> = {}): Load => ({
  ...DEFAULTS,
  requests: { perSecond, durationMs },
  ...more,
})

const TWO_THIRDS_HTTP = { clients: 2, pageMs: 3, pauseMs: 5 }
const FEW_CLIENTS = { clients: 4, pageMs: 3, pauseMs: 0 }
const MANY_CLIENTS = { clients: 40, pageMs: 3, pauseMs: 0 }
/** After each page the thread must wait for a core, so few long ones suffer least from a busy machine. */
const SLOW_PAGES = { clients: 4, pageMs: 50, pauseMs: 0 }
const browsers = (clients: number): Workload['http'] => ({ clients, pageMs: 6, pauseMs: 0 })
const LONG_TASK = { workMs: 100, pauseMs: 10 }
const PAUSE = { startMs: 700, durationMs: 1_300 }
/** Twice the capacity of a handler that computes for 4 ms. */
const TWICE = [steady(500, 4_000)]
const PATIENT_BURST = [burst(800, { timeoutMs: 5_000 })]

type Handler = Workload['handler']
const afterTimer =
  (ioMs: number, computeMs = 0): Handler =>
  (backend) =>
    sleep(ioMs).then(() => backend.block(computeMs))
const afterQuery =
  (ioMs: number, computeMs = 0): Handler =>
  (backend) =>
    backend.query(ioMs).then(() => backend.block(computeMs))
const computeAsTold: Handler = (backend, ms) => backend.query(5).then(() => backend.block(ms))
const betweenQueries: Handler = async (backend) => {
  await backend.query(5)
  backend.block(4)
  await backend.query(5)
}

/** Every judged request of these can be answered in time. */
export const FITTING: Readonly<Record<string, Workload>> = {
  // The short form plays the first seven.
  'busy/two-thirds-http': { loads: [burst(1_000)], handler: afterTimer(300), http: TWO_THIRDS_HTTP },
  'busy/few-clients': { loads: [burst(1_000)], handler: afterTimer(300), http: FEW_CLIENTS },
  'busy/many-clients': {
    loads: [burst(1_000, { timeoutMs: 2_000 })],
    handler: afterTimer(1_000),
    http: MANY_CLIENTS,
  },
  'busy/steady': { loads: [steady(500, 2_000)], handler: afterTimer(10), http: MANY_CLIENTS },
  // The next two leave seconds to spare, so that they can be judged on a busy machine too.
  'busy/long-task': {
    loads: [steady(200, 6_000, { timeoutMs: 5_000 })],
    handler: afterTimer(10),
    task: LONG_TASK,
  },
  'busy/slow-pages': {
    loads: [burst(1_000, { timeoutMs: 6_000 })],
    handler: afterTimer(2_000),
    http: SLOW_PAGES,
  },
  'busy/synchronous': {
    loads: [steady(40, 2_000, { timeoutMs: 2_000 })],
    handler: (backend) => backend.block(5),
    http: FEW_CLIENTS,
  },

  'a/io300-burst-http': { loads: [burst(1_000)], handler: afterTimer(300), http: browsers(2) },
  'a/io5-steady-tasks': { loads: [steady(400, 4_000)], handler: afterTimer(5), task: LONG_TASK },
  'a/io200-http-pause': {
    loads: [steady(500, 4_000, { timeoutMs: 2_500 })],
    handler: afterQuery(200),
    http: browsers(20),
    pause: PAUSE,
  },
  'a/after-burst': { loads: [burst(600, { timeoutMs: 5_000 })], handler: afterTimer(5, 4) },
  'a/after-0.6x-http': {
    loads: [steady(140, 4_000, { timeoutMs: 2_000 })],
    handler: afterTimer(5, 4),
    http: browsers(20),
  },
  'a/cheap-beside-2x': {
    loads: [steady(500, 4_000, { isJudged: false }), steady(200, 4_000, { firstTopic: 1, value: 20 })],
    handler: (backend, ms) => (ms > 0 ? backend.query(ms) : betweenQueries(backend, ms)),
  },
  'a/turns-cheap': {
    loads: [steady(200, 2_000, { value: 10, isJudged: false }), burst(1_000, { startMs: 3_100 })],
    handler: computeAsTold,
  },

  'b/io800-burst': { loads: [burst(500)], handler: afterQuery(800) },
  'b/io5-steady-http65': {
    loads: [steady(300, 4_000, { timeoutMs: 3_000 })],
    handler: (backend) => backend.query(5).then(() => backend.query(5)),
    http: browsers(65),
  },
  'b/io200-irregular': {
    loads: [steady(200, 4_000, { timeoutMs: 2_000 }), burst(800, { startMs: 2_000, timeoutMs: 2_000 })],
    handler: afterTimer(200),
    task: { workMs: 400, pauseMs: 0, isIrregular: true },
  },
  'b/io-slows-down': {
    loads: [steady(500, 1_500, { value: 5 }), steady(500, 2_500, { startMs: 1_500, value: 600 })],
    handler: (backend, ms) => backend.query(ms),
  },
  'b/uneven-burst': {
    loads: PATIENT_BURST,
    handler: (backend) => computeAsTold(backend, backend.draws.next() < 0.05 ? 41 : 1),
  },
  'b/io200-after-burst': { loads: PATIENT_BURST, handler: afterTimer(200, 3) },
  'b/between-0.8x-pause': {
    loads: [steady(190, 4_000, { timeoutMs: 2_500 })],
    handler: betweenQueries,
    pause: PAUSE,
  },
  'b/recovery-0.8x': {
    loads: [
      steady(1_000, 1_500, { value: 10, isJudged: false }),
      steady(80, 2_000, { startMs: 2_500, value: 10 }),
    ],
    handler: computeAsTold,
  },

  'c/shared-batch': { loads: [steady(800, 3_000)], handler: (backend) => backend.joinBatch(20, 100) },
  'c/cold-start': {
    loads: [burst(800, { timeoutMs: 1_500 })],
    async handler(backend) {
      await computeAsTold(backend, backend.calls === 20 ? 400 : 0)
      await backend.query(300)
    },
  },
  'c/costly-then-polls': {
    loads: [burst(50, { value: 10, isJudged: false }), burst(500, { startMs: 1_000, timeoutMs: 2_500 })],
    handler: (backend, ms) => (ms > 0 ? computeAsTold(backend, ms) : backend.query(1_500)),
  },
  'c/io950-burst': { loads: [burst(100)], handler: afterTimer(950) },
  'c/io500-after-burst': { loads: PATIENT_BURST, handler: afterQuery(500, 3) },
}

/** These exceed the capacity of the responder, by the factor in their names. */
export const EXCESSIVE: Readonly<Record<string, Workload>> = {
  'a/after-2x': { loads: TWICE, handler: afterTimer(5, 4) },
  'a/between-2x': { loads: TWICE, handler: betweenQueries },
  'a/uneven-10x': {
    loads: [steady(1_000, 4_000)],
    handler: (backend) => sleep(5).then(() => backend.block(backend.draws.next() < 0.1 ? 55 : 5)),
  },
  'a/io200-after-2x': { loads: TWICE, handler: afterQuery(200, 4) },
  'a/driver-2x': { loads: TWICE, handler: (backend) => backend.query(5, 4) },
  'a/pool4-2x': { loads: TWICE, handler: (backend) => backend.pool.query(16) },
  'a/redis-render': {
    loads: [steady(800, 4_000)],
    handler: (backend) => backend.renderPage(),
    database: 'redis',
  },

  'b/sync-2x-http': { loads: TWICE, handler: (backend) => backend.block(4), http: browsers(2) },
  'b/after-2x-tasks': { loads: TWICE, handler: afterTimer(5, 4), task: LONG_TASK },
  'b/heavy-10x': { loads: [steady(330, 4_000)], handler: afterQuery(20, 30) },
  'b/turns-costly': {
    loads: [
      burst(500, { isJudged: false }),
      steady(500, 1_000, { isJudged: false }),
      steady(500, 3_000, { startMs: 1_000, value: 4 }),
    ],
    handler: computeAsTold,
  },
  'b/topics50-2x': { loads: [steady(500, 4_000, { topics: 50 })], handler: afterTimer(5, 4) },
  'b/callback-2x': {
    loads: TWICE,
    handler: (backend) => new Promise((resolve) => readFile(devNull, () => resolve(backend.block(4)))),
  },
  'b/postgres-render': {
    loads: [steady(800, 4_000)],
    handler: (backend) => backend.renderPage(),
    database: 'postgres',
  },

  'c/cache-hits-2x': {
    loads: TWICE,
    async handler(backend) {
      if (backend.draws.next() < 0.5) return
      await backend.query(20)
      backend.block(8)
    },
  },
  'c/two-callbacks-2x': {
    loads: TWICE,
    handler: (backend) =>
      new Promise((resolve) => {
        setTimeout(() => {
          backend.block(4)
          process.nextTick(resolve)
        }, 5)
      }),
  },
}

/** The `concurrency` that the guide gives each overloaded asynchronous handler. */
export const GUIDE_CONCURRENCY: Readonly<Record<string, number>> = {
  'a/cheap-beside-2x': 32,
  'a/after-2x': 32,
  'a/between-2x': 32,
  'a/uneven-10x': 32,
  'a/io200-after-2x': 100,
  'a/driver-2x': 32,
  'a/pool4-2x': 4,
  'a/redis-render': 32,
  'b/recovery-0.8x': 32,
  'b/after-2x-tasks': 32,
  'b/heavy-10x': 11,
  'b/turns-costly': 32,
  'b/topics50-2x': 1,
  'b/callback-2x': 32,
  'b/postgres-render': 10,
  'c/cache-hits-2x': 32,
  'c/two-callbacks-2x': 32,
}

/** It is not judged. It has the code of each process compiled before the first workload that is. */
const WARM_UP: Workload = {
  loads: [burst(2_000, { timeoutMs: 20_000 })],
  handler: afterQuery(1),
  http: FEW_CLIENTS,
}

/** Handlers that compute need at most half of the thread, or half of the timeout for a burst. */
function drawWorkload(draws: Draws): Workload & { ioMs: number; computeMs: number } {
  const ioMs = draws.pick(0, 10, 300)
  const computeMs = ioMs === 0 ? draws.pick(1, 5, 20) : draws.pick(0, 0, 1, 5)
  const timeoutMs = draws.pick(1_000, 2_000, 5_000)
  const within = (wanted: number, budgetMs: number): number =>
    Math.min(wanted, Math.floor(budgetMs / computeMs))
  const load = draws.pick(
    burst(within(draws.pick(100, 1_000, 2_000), timeoutMs / 2), { timeoutMs }),
    steady(within(draws.pick(50, 200, 1_000), 500), 3_000, { timeoutMs }),
  )
  return {
    ioMs,
    computeMs,
    loads: [load],
    handler: ioMs === 0 ? (backend) => backend.block(computeMs) : afterTimer(ioMs, computeMs),
    http: draws.pick(undefined, undefined, TWO_THIRDS_HTTP, FEW_CLIENTS, MANY_CLIENTS, SLOW_PAGES),
    task: draws.pick(
      undefined,
      undefined,
      LONG_TASK,
      { workMs: 20, pauseMs: 20 },
      { workMs: 250, pauseMs: 500 },
    ),
  }
}

/** A handler cannot be sent to another process, so each process looks up the workload. */
export function workloadOf({ row, seed, index }: HistoryKey): Workload {
  const name = row.replace(/^overload\/(concurrency\/)?/, '')
  if (name === 'warm-up') return WARM_UP
  return name === 'random' ? drawWorkload(new Draws(seed, index)) : (FITTING[name] ?? EXCESSIVE[name])
}

/** When each request is sent, from the start. All builds get the same times. */
export function sendTimesOf({ requests, startMs }: Load, draws: Draws): number[] {
  if ('burst' in requests) return Array(requests.burst).fill(startMs)
  const gapMs = (): number => (-1_000 * Math.log(1 - draws.next())) / requests.perSecond
  const times: number[] = []
  for (let at = 0; at < requests.durationMs; at += gapMs()) times.push(startMs + at)
  return times
}

/** The time after which no caller waits any longer. */
export function durationOf({ loads }: Workload): number {
  const ends = loads.map(
    ({ requests, startMs, timeoutMs }) =>
      startMs + ('burst' in requests ? 0 : requests.durationMs) + timeoutMs,
  )
  return Math.max(...ends)
}

export function timeoutOf({ loads }: Workload): number {
  return Math.min(...loads.filter(({ isJudged }) => isJudged).map(({ timeoutMs }) => timeoutMs))
}

/** What the service and its judge agree on: topics, the bodies of routes, and the rules. */

export const ROOMS = 2_000
/** Each room of these has a second handler. */
export const SHARED_ROOMS = 100
export const JOB_TOPICS = 1_000
export const TENANT_HEADER = 'x-tenant'

/** The rules that a run is judged by. Each must be observed at least once, and never broken. */
export const RULES = {
  response: 'each response belongs to its request',
  failure: 'a request fails only if its handler throws, or with full under overload',
  once: 'a request runs at most once, and not at all unless mayHaveRun',
  handlerContext: 'handlers and listeners have a clean context',
  callerContext: 'a caller keeps its context',
  spanParent: "each handler's span has its caller's span as parent",
  relay: 'a trace leads through three processes, and through a request to the own member',
  payload: 'a payload arrives unchanged and belongs to its handler',
  order: 'messages arrive in order, at most once',
  loss: 'no loss is silent',
  queueMemory: 'a queue retains at most twice its limit',
  running: 'running handlers are limited for each sender',
  fairness: 'a flood does not hold up another sender',
  leak: 'memory returns after the faults',
  link: 'no link breaks and no member fails before the outages',
  restart: 'every process reports a quick restart once, and then resync',
  droppedFlow: 'a link whose connection is dropped silently is replaced',
  partition: 'requests are served again after a partition',
  reported: 'handler-failed has the error of each handler',
  logLength: 'the log stays short',
  logText: "a peer's text is escaped and truncated in the log",
  exit: 'each process runs without an uncaught error, and exits by itself',
} as const

export type Rule = keyof typeof RULES

export type Behavior = 'quick' | 'slow' | 'throw'

/** The body of `POST /orders`, which the service sends to the owner of the key. */
export interface Order {
  id: number
  key: string
  behavior: Behavior
  text: string
  /** Replaces the owner. */
  member?: string
}

export interface Receipt {
  id: number
  tenant: string
  text: string
  servedBy: string
}

export interface OrderResult {
  /** The store of the route after its `await`. */
  tenant: string | undefined
  sentTo: string
  receipt?: Receipt
  failure?: { reason: string; mayHaveRun: boolean; cause: string }
}

/** The body of `POST /posts`, which the service publishes to a room. */
export interface Post {
  room: number
  bytes: number
  behavior: Behavior
}

/** Messages or requests for one member, sent without waiting for it. */
export interface Burst {
  to: string
  /**
   * `archive` is one topic with a quick handler, and `expired` sends it requests that time out.
   * The handlers of `jobs` hang until they are released, and those of `garbage` throw.
   */
  kind: 'archive' | 'expired' | 'jobs' | 'garbage'
  count: number
  bytes: number
}

/** The first characters of `garbage`: a terminal's escape sequence and a line break. */
export const FORGED_LINE = 'FORGED'
export const GARBAGE = `\u001b[2J\n${FORGED_LINE} `

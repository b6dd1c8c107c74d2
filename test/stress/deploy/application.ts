/** One process of a deployment. It uses only the public API, and writes all that it observes to its journal. */

import { existsSync } from 'node:fs'
import { register } from 'node:module'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import type * as Folkmoot from 'folkmoot'
import { serveCalls } from '../../support/processes/child-process.ts'
import type { Replacement } from '../../tools/mutations/hooks.ts'
import { BACKLOG, ECHO, type Happening, NEWS } from './history.ts'
import { Journal, now } from './journal.ts'

export interface Build {
  /** The specifier of the build of Folkmoot to run. */
  library: string
  /** A module of the compiled sources with a planted bug. It applies to the main thread. */
  replacement?: Replacement
}

export interface StartOrder {
  /** Its name in the history. */
  label: string
  folder: string
  options: Pick<Folkmoot.ClusterOptions, 'seeds' | 'share' | 'encryptionKeys'>
  member: string
  ip: string
  port: number
  /** All members, including those that do not run. */
  members: readonly string[]
  /** Whether it blocks its event loop during `create()`. */
  isBusy: boolean
  /** Otherwise it publishes to each member by name. Its links then load no topics, and open in another way. */
  broadcasts: boolean
  /** Whether it also calls the owners of keys with `requestOwner()`. */
  callsOwners: boolean
}

interface Numbered {
  from: string
  number: number
  sentAt: number
  isRepeatable?: boolean
}

const TICK_MS = 30
/** A timer that is less late than this has not stalled. */
const MIN_STALL_MS = 10
/** A busy application blocks each turn of its event loop for this long. */
const BUSY_TURN_MS = 250
const KEYS = 64
/** It covers several attempts. A process without CPU time would refuse a later one for its deadline. */
const OWNER_CALL_TIMEOUT_MS = 15_000
/** With 1,024 handlers at a time, this backlog outlasts a leave, and exceeds the window of a link. */
const SLOW = { messages: 5_000, padding: 'x'.repeat(2_000), handlerMs: 1_200 }

let folkmoot: typeof Folkmoot
let cluster: Folkmoot.Cluster
let order: StartOrder
let journal: Journal
let traffic: NodeJS.Timeout | undefined
let lastTick = { at: 0, cpuMs: 0 }
let view = ''
let runningHandlers = 0
let takesCalls = true
const calls = new Set<Promise<void>>()
const lastNumbers = new Map<string, number>()
/** By process: when its latest message was published, and when the latest request that it answered was sent. */
const latestNews = new Map<string, number>()
const latestAnswer = new Map<string, number>()

const record = (happening: Happening) => journal.write(order.label, happening)

function numbered(topic: string): Numbered {
  const number = (lastNumbers.get(topic) ?? 0) + 1
  lastNumbers.set(topic, number)
  return { from: order.label, number, sentAt: now() }
}

const headersOf = ({ number }: Numbered) => ({ number: String(number) })

function tickNow(): typeof lastTick {
  const { user, system } = process.cpuUsage()
  return { at: now(), cpuMs: (user + system) / 1_000 }
}

/** The CPU time is subtracted, so that Folkmoot gets no discount for keeping the event loop busy. */
function recordStall(): void {
  const before = lastTick
  lastTick = tickNow()
  const ms = lastTick.at - before.at - Math.max(TICK_MS, lastTick.cpuMs - before.cpuMs)
  if (ms >= MIN_STALL_MS) record({ type: 'stall', ms })
}

/** Blocks the event loop for `ms`, and again until the file `release` exists. */
function block(ms: number, release?: string): void {
  recordStall()
  record({ type: 'pause', how: 'block' })
  const cell = new Int32Array(new SharedArrayBuffer(4))
  do Atomics.wait(cell, 0, 0, ms)
  while (release !== undefined && !existsSync(release))
  record({ type: 'resume' })
  lastTick = tickNow()
}

function recordView(): void {
  const alive = cluster.members({ status: 'alive' }).map(({ name }) => name)
  if (alive.join() !== view) record({ type: 'view', alive })
  view = alive.join()
}

async function create(): Promise<void> {
  const { member, ip, port, options, isBusy } = order
  const log = (level: 'warn' | 'error') => (text: unknown) =>
    record({ type: 'log', level, text: String(text) })
  const logger = { debug() {}, info() {}, warn: log('warn'), error: log('error') }
  let isCreated = false
  const work = async () => {
    for (await nextTurn(); !isCreated; await nextTurn()) block(BUSY_TURN_MS)
  }
  record({ type: 'start', member, port, isShared: options.share !== undefined })
  if (isBusy) void work()
  cluster = await folkmoot.Cluster.create({
    trustedNetwork: true,
    ...options,
    nodeName: member,
    bind: `${ip}:${port}`,
    logger,
  })
  isCreated = true
  record({ type: 'created' })
}

function listen(): void {
  cluster.on('messages-lost', ({ source }) => record({ type: 'messages-lost', member: source }))
  cluster.on('resync', ({ members }) => record({ type: 'resync', members }))
  for (const type of ['member-join', 'member-leave', 'member-failed'] as const) {
    cluster.on(type, ({ members }) => {
      for (const { name } of members) record({ type, member: name })
    })
  }
}

function subscribe(): Promise<unknown> {
  const handle = (message: Folkmoot.Message) => {
    const { from, number, sentAt, isRepeatable } = message.json<Numbered>()
    record({ type: 'handle', topic: message.topic, from, number, isRepeatable })
    if (message.headers.number !== String(number))
      record({ type: 'damaged', topic: message.topic, from, number })
    if (message.topic === NEWS) latestNews.set(from, sentAt)
    return order.label
  }
  const handleSlowly = async (message: Folkmoot.Message) => {
    handle(message)
    runningHandlers += 1
    await sleep(SLOW.handlerMs)
    runningHandlers -= 1
  }
  return Promise.all([
    cluster.subscribe(NEWS, handle).ready,
    cluster.subscribe(ECHO, handle).ready,
    cluster.subscribe(BACKLOG, handleSlowly).ready,
  ])
}

function publishNews(): void {
  const payload = numbered(NEWS)
  record({ type: 'publish', topic: NEWS, number: payload.number })
  for (const name of order.broadcasts ? [undefined] : order.members)
    void cluster.publish(NEWS, payload, { name, headers: headersOf(payload) })
}

/** `member` gets the first attempt. */
async function recordRequest(
  member: string,
  { number, sentAt }: Numbered,
  send: () => Promise<Folkmoot.Reply>,
): Promise<void> {
  recordView()
  record({ type: 'request', number, member })
  try {
    const reply = await send()
    record({ type: 'response', number })
    latestAnswer.set(reply.text(), sentAt)
  } catch (error) {
    const { reason, mayHaveRun } =
      error instanceof folkmoot.RequestFailed ? error : { reason: String(error), mayHaveRun: true }
    record({ type: 'rejection', number, reason, mayHaveRun })
    throw error
  }
}

function request(member: string, payload: Numbered, key?: string): Promise<void> {
  const options = { key, headers: headersOf(payload) }
  return recordRequest(member, payload, () => cluster.request(member, ECHO, payload, options))
}

async function callOwner(key: string): Promise<void> {
  const payload = { ...numbered(ECHO), isRepeatable: true }
  const options = { tags: {}, headers: headersOf(payload), timeout: OWNER_CALL_TIMEOUT_MS }
  const send = () => cluster.requestOwner(key, ECHO, payload, options)
  const hasFailed = await recordRequest(cluster.owner(key, { tags: {} })?.name ?? '', payload, send).then(
    () => false,
    () => true,
  )
  record({ type: 'call', number: payload.number, hasFailed })
}

/** Members get requests whatever their status, so the first one arrives as soon as a port opens. */
function sendTraffic(tick: number): void {
  const { members, callsOwners } = order
  const round = Math.floor(tick / members.length)
  const key = `key ${round % KEYS}`
  request(members[tick % members.length], numbered(ECHO), round % 2 === 0 ? key : undefined).catch(
    () => undefined,
  )
  if (tick % 2 === 0) publishNews()
  else if (callsOwners && takesCalls) {
    const call = callOwner(`key ${(tick >> 1) % KEYS}`).finally(() => calls.delete(call))
    calls.add(call)
  }
}

const controls = {
  async load({ library, replacement }: Build): Promise<void> {
    if (replacement)
      register(new URL('../../tools/mutations/hooks.js', import.meta.url), { data: { replacement } })
    folkmoot = await import(library)
  },

  /** Resolves with the `processId`. */
  async start(given: StartOrder): Promise<number> {
    order = given
    journal = new Journal(order.folder, order.label)
    lastTick = tickNow()
    setInterval(recordStall, TICK_MS)
    await create()
    listen()
    const subscribed = subscribe()
    if (order.options.seeds !== undefined) await cluster.waitForJoin()
    let tick = 0
    sendTraffic(tick)
    traffic = setInterval(() => sendTraffic(++tick), TICK_MS)
    await subscribed
    record({ type: 'ready' })
    return cluster.processId
  },

  /** Those of these processes that have not both published to this one and answered it since that time. */
  outOfTouch(labels: readonly string[], since: number): string[] {
    return labels.filter(
      (label) => Math.min(latestNews.get(label) ?? 0, latestAnswer.get(label) ?? 0) < since,
    )
  },

  block,

  publishBacklog(to: string, name: string, processId: number): void {
    recordView()
    for (let count = 0; count < SLOW.messages; count++) {
      const payload = numbered(BACKLOG)
      record({ type: 'publish', topic: BACKLOG, number: payload.number, to })
      const options = { name, process: processId, headers: headersOf(payload) }
      void cluster.publish(BACKLOG, { ...payload, padding: SLOW.padding }, options)
    }
  },

  async announceRestart(): Promise<void> {
    record({ type: 'stop', how: 'restart' })
    clearInterval(traffic)
    await cluster.shutdown({ restart: true })
  },

  /** Calls stand for the work of a server, which `until` closes. Other traffic goes on to the end. */
  async drain(): Promise<void> {
    record({ type: 'stop', how: 'drain' })
    const until = () => {
      takesCalls = false
      return Promise.all(calls)
    }
    const { how } = await cluster.drain({ until })
    clearInterval(traffic)
    record({ type: 'drained', how, running: runningHandlers })
    await cluster.shutdown()
  },

  hasLeft: (name: string): boolean => cluster.members({ name, status: 'left' }).length > 0,
}

export type Controls = typeof controls

serveCalls(controls)

/**
 * One process of a web service, written as a user of the package would write it. Fastify serves
 * its routes, and an `AsyncLocalStorage` holds the tenant. The judge calls `CONTROLS` over IPC.
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { readSync } from 'node:fs'
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import Fastify from 'fastify'
import type { Message } from 'folkmoot'
import { serveCalls } from '../../support/processes/child-process.ts'
import { ownHeldBytes } from '../own-heap.ts'
import {
  type Behavior,
  type Burst,
  GARBAGE,
  JOB_TOPICS,
  type Order,
  type OrderResult,
  type Post,
  type Receipt,
  ROOMS,
  SHARED_ROOMS,
  TENANT_HEADER,
} from './contract.ts'
import { decodePost, encodePost, Stream } from './rooms.ts'
import { Tally } from './tally.ts'
import { startTracing } from './tracing.ts'

/** Where the errors of handlers go: to a `handler-failed` listener, a logger, or process warnings. */
export type Reporting = 'listener' | 'logger' | 'warnings'

const SLOW_MS = 300
const BATCH_MS = 20
/** Longer than any fault, also on a busy machine, so that no order has a reason to time out. */
const ORDER_TIMEOUT_MS = 120_000
const PROBE_TIMEOUT_MS = 1_000
const BURST_SLICE = 500
/** Less than half of Node's Buffer pool, so that it is taken from there. */
const POOLED_BYTES = 4_000

const [library, name, ip, reporting, port] = process.argv.slice(2)
const { Cluster, RequestFailed }: typeof import('folkmoot') = await import(library)

const tenants = new AsyncLocalStorage<string>()
const tally = new Tally()
const published = new Uint32Array(ROOMS)
const streams = new Map<string, Stream>()
const hangingJobs: (() => void)[] = []
const counts = { thrown: 0, reported: 0, archived: 0, jobs: 0, garbage: 0, lost: 0 }
let servedOrders: number[] = []
let holdsJobs = false
const restarts: string[] = []
let batch: Promise<void> | undefined

process.on('uncaughtException', (error) => tally.observe('exit', false, () => `${name}: ${error.stack}`))

const log = (line: string) => console.log(line)
const cluster = await Cluster.create({
  trustedNetwork: true,
  nodeName: name,
  bind: `${ip}:${port}`,
  // A paused process must stay a member, however long a busy machine takes to resume it.
  suspicionMult: 100,
  // The same goes for the start of its next process.
  restartGrace: 30_000,
  ...(reporting === 'logger' ? { logger: { debug() {}, info: log, warn: log, error: log } } : {}),
})

class Refused extends Error {}

function checkContext(where: string): void {
  const tenant = tenants.getStore()
  tally.observe('handlerContext', tenant === undefined, () => `${where} of ${name} ran as ${tenant}`)
}

function streamOf(source: string): Stream {
  const stream = streams.get(source) ?? new Stream(source, tally)
  // A restarted process begins in the middle of each stream.
  if (port !== '0' && !streams.has(source)) stream.lost()
  streams.set(source, stream)
  return stream
}

async function behave(behavior: Behavior, what: string): Promise<void> {
  await (behavior === 'slow' ? sleep(SLOW_MS) : turn())
  if (behavior !== 'throw') return
  counts.thrown += 1
  throw new Refused(`refused ${what}`)
}

/** Resumes the routes of several tenants in one turn, as a batched database lookup does. */
function authorize(): Promise<void> {
  batch ??= sleep(BATCH_MS).then(() => {
    batch = undefined
  })
  return batch
}

async function serveOrder(message: Message): Promise<string> {
  checkContext('a request handler')
  const { id, tenant, behavior, text }: Order & { tenant: string } = JSON.parse(message.text())
  servedOrders.push(id)
  tenants.enterWith(tenant)
  await behave(behavior, `order ${id}`)
  const receipt: Receipt = { id, tenant: tenants.getStore() ?? '', text, servedBy: name }
  return JSON.stringify(receipt)
}

/** Verifies a post, and then uses up its payload: it is overwritten, or transferred as to a worker. */
function consume({ payload, source }: Message, room: number): ReturnType<typeof decodePost> {
  checkContext('a message handler')
  const post = decodePost(payload, room)
  tally.observe('payload', post !== undefined, () => `${payload.length} wrong bytes from ${source}`)
  if (post === undefined) return undefined
  const { buffer } = payload
  if (post.sequence % 2 === 0 && buffer instanceof ArrayBuffer)
    structuredClone(buffer, { transfer: [buffer] })
  else payload.fill(0)
  return post
}

cluster.subscribe('orders', serveOrder)
for (let room = 0; room < ROOMS; room++) {
  cluster.subscribe(`room ${room}`, async (message) => {
    const post = consume(message, room)
    // A damaged post is counted once, and not again as a loss.
    if (post === undefined) return streamOf(message.source).lost()
    streamOf(message.source).receive(room, post.sequence)
    await behave(post.behavior, `a post in room ${room}`)
  })
  if (room < SHARED_ROOMS) cluster.subscribe(`room ${room}`, (message) => void consume(message, room))
}
cluster.subscribe('archive', ({ isRequest }) => {
  if (!isRequest) counts.archived += 1
})
for (let topic = 0; topic < JOB_TOPICS; topic++) {
  cluster.subscribe(`jobs ${topic}`, async () => {
    counts.jobs += 1
    if (holdsJobs) await new Promise<void>((resolve) => hangingJobs.push(resolve))
  })
}
cluster.subscribe('garbage', (message) => {
  counts.garbage += 1
  counts.thrown += 1
  throw new Refused(`unknown command ${message.text()}`)
})

cluster.on('messages-lost', ({ source }) => {
  checkContext('a messages-lost listener')
  counts.lost += 1
  streamOf(source).lost()
})
cluster.on('member-failed', ({ members }) => tally.observe('link', false, () => `${members[0].name} failed`))
cluster.on('member-restart', (restart) => {
  restarts.push(`restart ${restart.name} ${restart.process}`)
  streams.delete(restart.name)
})
cluster.on('resync', ({ causes, members }) => {
  if (causes.includes('member-restart')) restarts.push(`resync ${members}`)
})
if (reporting === 'listener') {
  cluster.on('handler-failed', ({ error }) => {
    checkContext('a handler-failed listener')
    if (error instanceof Refused) counts.reported += 1
    else tally.observe('reported', false, () => `${name} reported ${error}`)
  })
}

// After a pause, an overdue idle timer would reset a connection on which a request has arrived.
const app = Fastify({ keepAliveTimeout: 0 })
app.addHook('onRequest', (request, _, done) => tenants.run(String(request.headers[TENANT_HEADER]), done))

app.post<{ Body: Order }>('/orders', async ({ body }): Promise<OrderResult> => {
  await authorize()
  const sentTo = body.member ?? cluster.owner(body.key, { tags: {} })?.name ?? ''
  const payload = JSON.stringify({ ...body, tenant: tenants.getStore() })
  try {
    const reply = await cluster.request(sentTo, 'orders', payload, { timeout: ORDER_TIMEOUT_MS })
    return { tenant: tenants.getStore(), sentTo, receipt: JSON.parse(reply.text()) }
  } catch (error) {
    if (!(error instanceof RequestFailed)) throw error
    const { reason, mayHaveRun } = error
    const cause = String(Reflect.get(Object(error.cause), 'message'))
    return { tenant: tenants.getStore(), sentTo, failure: { reason, mayHaveRun, cause } }
  }
})

app.post<{ Body: Post }>('/posts', async ({ body }) => {
  await authorize()
  published[body.room] += 1
  const payload = encodePost(body, published[body.room])
  const room = cluster.publish(`room ${body.room}`, payload)
  // The payload is copied at the call.
  payload.fill(0)
  await room
  return { tenant: tenants.getStore() }
})

function sendOne({ to, kind }: Burst, payload: Buffer, index: number): Promise<unknown> {
  if (kind === 'expired')
    return cluster.request(to, 'archive', payload, { timeout: 50 }).catch(() => undefined)
  return cluster.publish(kind === 'jobs' ? `jobs ${index % JOB_TOPICS}` : kind, payload, { name: to })
}

const CONTROLS = {
  takeSpans: await startTracing(library, cluster, app, tally),
  async start() {
    return { url: await app.listen({ host: ip, port: 0 }), address: `${ip}:${cluster.localMember().port}` }
  },
  join: async (address: string) => void (await cluster.join([address])),
  alive: () => cluster.members({ status: 'alive' }).length,
  processId: () => cluster.processId,
  takeRestarts: () => restarts.splice(0),
  isServedBy: (member: string) =>
    cluster.request(member, 'archive', '', { timeout: PROBE_TIMEOUT_MS }).then(
      () => true,
      () => false,
    ),
  heldBytes: ownHeldBytes,
  counts: () => ({ ...counts, hanging: hangingJobs.length }),
  queuedBytes: () => cluster.links().reduce((sum, { queuedBytes }) => sum + queuedBytes, 0),
  brokenLinks: async () => (await cluster.stats()).links['links.broken'] ?? 0,
  published: () => published,
  missing: (source: string, last: Uint32Array) => streamOf(source).missing(last),
  tally: () => tally.counts,
  takeServedOrders() {
    const served = servedOrders
    servedOrders = []
    return served
  },
  async burst(burst: Burst) {
    const payload = Buffer.alloc(burst.bytes, burst.kind === 'garbage' ? GARBAGE : 'x')
    const calls: Promise<unknown>[] = []
    for (let index = 0; index < burst.count; index++) {
      calls.push(sendOne(burst, payload, index))
      // The rest of a service uses the Buffer pool too.
      Buffer.allocUnsafe(POOLED_BYTES)
      Buffer.allocUnsafe(POOLED_BYTES)
      if (index % BURST_SLICE === 0) await turn()
    }
    // A subscriber whose handlers hang holds up its publisher, and only the judge releases them.
    if (burst.kind !== 'jobs') await Promise.all(calls)
  },
  holdJobs(holds: boolean) {
    holdsJobs = holds
    for (const release of hangingJobs.splice(0)) release()
  },
  /** Blocks the event loop, after the answer to this call, until a byte arrives on standard input. */
  block() {
    setImmediate(() => readSync(0, Buffer.alloc(1)))
  },
  /** Afterwards only the channel to the judge may keep the process alive. */
  async stop() {
    await app.close()
    await cluster.shutdown()
    setImmediate(() => process.channel?.unref())
  },
}

export type Controls = typeof CONTROLS

serveCalls(CONTROLS)

/** One process of the messaging benchmark. It runs the same handlers and loops for every system. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { CLIENTS, type SystemName } from './clients/all.ts'
import { type Address, type Client, type Incoming, type Outgoing, parseJson } from './clients/client.ts'
import { clockMs, TimelineRecorder } from './timeline.ts'
import { type TimedRequest, Traffic } from './traffic.ts'

/** An order of about 440 bytes of JSON, by the way that it is read, or a number of binary bytes. */
export type Content = 'json()' | 'payload' | number

const RESPONSE = Buffer.alloc(100, 1)

interface Order {
  id: number
  at: number
  items: { count: number; price: number }[]
}

function orderOf(id: number, at = 1_790_000_000_000): string {
  const items = [1, 2, 3, 4, 5].map((count) => ({
    sku: `sku-${count}-${id % 97}`,
    count,
    price: 3.5 * count,
    note: 'gift wrap, no invoice',
  }))
  return JSON.stringify({ id, user: 'ada@example.org', at, express: id % 2 === 0, items })
}

const read = (incoming: Incoming): Order =>
  Object(readsPayload ? parseJson(incoming.payload) : incoming.json())

const clockMicroseconds = (): number => Math.round(clockMs() * 1_000)

async function acceptOrder(request: Incoming): Promise<string> {
  const { id, items } = read(request)
  await new Promise((resolve) => setImmediate(resolve))
  const total = items.reduce((sum, { count, price }) => sum + count * price, 0)
  return JSON.stringify({ id, total, state: 'accepted' })
}

let client: Client
let own = 0
let processes = 0
/** Undefined for JSON. */
let bytes: Buffer | undefined
let readsPayload = false
let recorder: TimelineRecorder | undefined
let traffic: Traffic
let received = 0
/** Of published messages, if they are timed. */
let delaysMs: number[] | undefined
let expected = { count: Number.POSITIVE_INFINITY, resolve: (): void => undefined }

function onRequest(request: Incoming): Outgoing | Promise<Outgoing> {
  if (bytes === undefined) return acceptOrder(request)
  return request.payload[0] === 1 ? RESPONSE : ''
}

function onMessage(message: Incoming): void {
  const order = bytes === undefined ? read(message) : undefined
  if (order !== undefined) delaysMs?.push((clockMicroseconds() - order.at) / 1_000)
  const isIntact = order === undefined ? message.payload[0] === 1 : order.items.length > 0
  if (isIntact && ++received === expected.count) expected.resolve()
}

/** Sends a request, checks its response, and adds its latency in milliseconds to `latencies`. */
async function timeRequest(to: number, id: number, latencies: number[], lookup?: Buffer): Promise<void> {
  const payload = lookup ?? bytes
  const sentAt = performance.now()
  const response = await client.request(to, payload ?? orderOf(id), lookup && 'lookup')
  const isRight =
    payload === undefined ? read(response).id === id : response.payload.length === RESPONSE.length
  if (!isRight) throw new Error(`request ${id} has a wrong response`)
  const latencyMs = performance.now() - sentAt
  latencies.push(latencyMs)
  recorder?.onRequest(to, sentAt, latencyMs)
}

/** Keeps `inFlight` requests to the second process in flight, and returns their latencies. */
async function request(inFlight: number, durationMs: number): Promise<number[]> {
  const latencies: number[] = []
  const endsAt = performance.now() + durationMs
  let id = 0
  const loop = async () => {
    while (performance.now() < endsAt) await timeRequest(1, id++, latencies)
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  return latencies
}

/**
 * Sends requests at a fixed rate to all other processes in turn, and returns their latencies.
 * `lookup` replaces the usual payload, on a topic of its own.
 */
async function requestAtRate(perSecond: number, durationMs: number, lookup?: Buffer): Promise<number[]> {
  const latencies: number[] = []
  const requests: Promise<void>[] = []
  const startedAt = performance.now()
  for (let id = 0, elapsed = 0; elapsed < durationMs; elapsed = performance.now() - startedAt) {
    for (; id < (elapsed * perSecond) / 1_000; id++)
      requests.push(timeRequest((own + 1 + (id % (processes - 1))) % processes, id, latencies, lookup))
    await sleep(1)
  }
  await Promise.all(requests)
  return latencies
}

const functions = {
  /** Returns the port on which this process listens, or 0. */
  async open(system: SystemName, index: number, ip: string, brokerPort: number, content: Content) {
    own = index
    bytes = typeof content === 'number' ? Buffer.alloc(content, 1) : undefined
    readsPayload = content === 'payload'
    client = await CLIENTS[system]({ index, ip, brokerPort, onRequest, onMessage })
    return client.port ?? 0
  },

  async connect(all: readonly Address[]): Promise<void> {
    processes = all.length
    await client.connect?.(all)
  },

  /** Sends `count` requests to each other process, one after another. */
  async prepare(count: number): Promise<void> {
    const others = Array.from({ length: processes }, (_, i) => i).filter((i) => i !== own)
    const callRepeatedly = async (to: number) => {
      for (let id = 0; id < count; id++) await timeRequest(to, id, [])
    }
    await Promise.all(others.map(callRepeatedly))
  },

  request,
  requestAtRate,

  /**
   * Enters a running service, and sends `pings` empty requests to each of its processes, one after another.
   * Resolves with whether the system's own warm-up has replaced them, and those in the opposite direction.
   */
  async enter(running: readonly Address[], pings: number): Promise<boolean> {
    const { instance } = client
    if (instance === undefined) throw new Error('this system cannot add a process')
    await instance.enter(running)
    if (pings > 0 && instance.warmUp !== undefined) return instance.warmUp().then(() => true)
    const pingRepeatedly = async (to: number) => {
      for (let i = 0; i < pings; i++) await instance.ping(to)
    }
    await Promise.all(running.map((_, to) => pingRepeatedly(to)))
    return false
  },

  /** Sends `pings` empty requests to a process that has just entered. */
  async greet(index: number, pings: number): Promise<void> {
    await client.instance?.discover?.(index)
    for (let i = 0; i < pings; i++) await client.instance?.ping(index)
  },

  async leave(): Promise<void> {
    await client.instance?.leave?.()
  },

  startTraffic(targets: readonly number[], perSecond: number): void {
    traffic = new Traffic(targets, perSecond, (to, id) => timeRequest(to, id, []))
  },

  async addTarget(index: number): Promise<void> {
    await client.instance?.discover?.(index)
    traffic.addTarget(index)
  },

  stopTraffic: (): Promise<TimedRequest[]> => traffic.stop(),

  /** The first call starts the recording. */
  timeline() {
    recorder ??= new TimelineRecorder()
    return recorder.timeline
  },

  async publish(count: number): Promise<void> {
    for (let id = 0; id < count; id++) {
      const room = client.publish?.(bytes ?? orderOf(id))
      if (room !== undefined) await room
    }
  },

  /** Publishes each message in a turn of its own, as a server does that gets them from its clients. */
  async publishAtRate(perSecond: number, count: number): Promise<void> {
    const startedAt = performance.now()
    for (let id = 0; id < count; id++) {
      await (performance.now() - startedAt < (id * 1_000) / perSecond ? sleep(1) : nextTurn())
      void client.publish?.(orderOf(id, clockMicroseconds()))
    }
  },

  /** Returns the delays of the messages since the last call. */
  takeDelays(): number[] {
    const taken = delaysMs ?? []
    delaysMs = []
    return taken
  },

  /** Resolves when this process has received `count` further messages. */
  receive(count: number, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`${count - received} messages were lost`)), timeoutMs)
      expected = {
        count,
        resolve: () => {
          clearTimeout(timer)
          received = 0
          expected.count = Number.POSITIVE_INFINITY
          resolve()
        },
      }
      if (received === count) expected.resolve()
    })
  },
}

export type BenchFunctions = typeof functions

serveCalls(functions)

/** One process of the messaging benchmark: the sender, the responder or the second subscriber. */
import { serveCalls } from '../../test/harness/processes/child-process.ts'
import { CLIENTS, type Client, type Role, type SystemName } from './clients.ts'

export interface Requests {
  count: number
  durationMs: number
  medianMs: number
}

let client: Client = {}
let received = 0
let expected = { count: Number.POSITIVE_INFINITY, resolve: (): void => undefined }

function onMessage(): void {
  received += 1
  if (received === expected.count) expected.resolve()
}

const functions = {
  /** Returns the port on which this process listens, or 0. */
  async connect(system: SystemName, role: Role, port: number): Promise<number> {
    client = await CLIENTS[system](role, port, onMessage)
    return client.port ?? 0
  },

  async request(bytes: number, inFlight: number, durationMs: number): Promise<Requests> {
    const payload = Buffer.alloc(bytes, 1)
    const latencies: number[] = []
    const startedAt = performance.now()
    const loop = async () => {
      for (let sentAt = startedAt; sentAt - startedAt < durationMs; ) {
        await client.request?.(payload)
        const now = performance.now()
        latencies.push(now - sentAt)
        sentAt = now
      }
    }
    await Promise.all(Array.from({ length: inFlight }, loop))
    const elapsed = performance.now() - startedAt
    const sorted = Float64Array.from(latencies).sort()
    return { count: sorted.length, durationMs: elapsed, medianMs: sorted[sorted.length >> 1] }
  },

  async publish(bytes: number, count: number): Promise<void> {
    const payload = Buffer.alloc(bytes, 1)
    for (let sent = 0; sent < count; sent++) {
      const room = client.publish?.(payload)
      if (room !== undefined) await room
    }
  },

  /** Resolves when this process has received `count` messages since its start. */
  receive(count: number, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (received >= count) return resolve()
      const timer = setTimeout(() => reject(new Error(`${count - received} messages were lost`)), timeoutMs)
      expected = {
        count,
        resolve: () => {
          clearTimeout(timer)
          resolve()
        },
      }
    })
  },
}

export type BenchFunctions = typeof functions

serveCalls(functions)

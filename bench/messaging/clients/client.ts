/** What each compared system provides to a process of the messaging benchmark. */
import { once } from 'node:events'
import type { Server } from 'node:net'

export const TIMEOUT_MS = 60_000

export type Outgoing = Buffer | string

export interface Incoming {
  readonly payload: Uint8Array
  json(): unknown
}

export interface Address {
  ip: string
  port: number
}

export interface Setup {
  /** The position of this process among those of its system. All but the first subscribe. */
  index: number
  ip: string
  brokerPort: number
  onRequest(request: Incoming): Outgoing | Promise<Outgoing>
  onMessage(message: Incoming): void
}

/** What the processes of a running service do when one is added or removed. */
export interface Instance {
  /** Does what an application awaits at its start. */
  enter(running: readonly Address[]): Promise<unknown>
  /** The system's own call for a warm-up in both directions. It replaces the pings. */
  warmUp?: (() => Promise<unknown>) | undefined
  /** Sends an empty request, which does not reach `onRequest`. */
  ping(to: number): Promise<unknown>
  /** Resolves when this process can address the new one. */
  discover?(index: number): Promise<unknown>
  leave?(): Promise<unknown>
}

export interface Client {
  /** The port on which this process listens, if any. */
  port?: number
  connect?(all: readonly Address[]): Promise<void> | void
  /** The topic matters only to a system that interleaves topics on one connection. */
  request(to: number, payload: Outgoing, topic?: 'lookup'): Promise<Incoming>
  /** Returns a promise if the client has backpressure. */
  publish?(payload: Outgoing): Promise<void> | undefined
  instance?: Instance
}

export type Open = (setup: Setup) => Promise<Client>

export class Bytes implements Incoming {
  readonly payload: Uint8Array

  constructor(payload: Uint8Array) {
    this.payload = payload
  }

  json(): unknown {
    return parseJson(this.payload)
  }
}

export function parseJson(bytes: Uint8Array): unknown {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return JSON.parse(buffer.toString())
}

/** Passes a handler's result on, without a promise if the handler is synchronous. */
export function whenReady(result: Outgoing | Promise<Outgoing>, send: (response: Outgoing) => unknown): void {
  if (result instanceof Promise) void result.then(send)
  else send(result)
}

export async function listen(server: Server, ip: string): Promise<number> {
  await once(server.listen(0, ip), 'listening')
  const address = server.address()
  return typeof address === 'object' ? (address?.port ?? 0) : 0
}

/** Matches responses to requests for the systems that have no requests. One timer serves all. */
export class PendingRequests {
  readonly #all = new Map<number, { sentAt: number; resolve(response: Incoming): void }>()
  #lastId = 0

  constructor() {
    setInterval(() => {
      const [oldest] = this.#all.values()
      if (oldest !== undefined && performance.now() - oldest.sentAt > TIMEOUT_MS)
        throw new Error('a request has timed out')
    }, 1_000).unref()
  }

  add(send: (id: number) => unknown): Promise<Incoming> {
    return new Promise((resolve) => {
      this.#all.set(++this.#lastId, { sentAt: performance.now(), resolve })
      send(this.#lastId)
    })
  }

  resolve(id: number, response: Uint8Array): void {
    this.#all.get(id)?.resolve(new Bytes(response))
    this.#all.delete(id)
  }
}

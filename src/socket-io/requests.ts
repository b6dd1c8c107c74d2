/** Operations that wait for a response from every other server, such as `fetchSockets()`. */
import { type ClusterResponse, MessageType } from 'socket.io-adapter'
import type { Servers } from './servers.ts'

/** How often servers that have not responded are checked. */
const CHECK_INTERVAL_MS = 100

export interface RequestListener {
  /** Whether the request is sent again to a server that may have missed it. */
  readonly isRepeatable?: boolean
  response(response: ClusterResponse): void
  /** `missing` is the number of servers that did not respond in time. */
  end?(missing: number): void
}

/** Publishes a request to all servers, or to one. */
export type SendRequest = (requestId: string, serverId?: string) => void

interface Request {
  readonly send: SendRequest
  readonly listener: RequestListener
  readonly asked: ReadonlySet<string>
  readonly silent: Set<string>
  /** Client acknowledgements that servers have announced but not sent yet. */
  pendingAcks: number
  readonly timers: NodeJS.Timeout[]
}

/** The response to any request of a server that lacks the namespace, or that is gone. */
export function emptyResponse(uid: string, requestId: string): ClusterResponse {
  return { type: MessageType.BROADCAST_CLIENT_COUNT, uid, nsp: '', data: { requestId, clientCount: 0 } }
}

export class Requests {
  readonly #servers: Servers
  /** Each request is removed at its timeout at the latest. */
  readonly #open = new Map<string, Request>()
  #lastId = 0

  constructor(servers: Servers) {
    this.#servers = servers
  }

  start(send: SendRequest, timeoutMs: number, listener: RequestListener): void {
    const requestId = String(++this.#lastId)
    const asked = new Set(this.#servers.ids)
    send(requestId)
    if (asked.size === 0) return listener.end?.(0)
    const silent = new Set(asked)
    const check = (): void => {
      for (const id of silent) void this.#servers.check(id)
    }
    const timers = [setTimeout(() => this.#end(requestId), timeoutMs), setInterval(check, CHECK_INTERVAL_MS)]
    this.#open.set(requestId, { send, listener, asked, silent, pendingAcks: 0, timers })
  }

  receive(response: ClusterResponse): void {
    const { requestId } = response.data
    const request = this.#open.get(requestId)
    if (request === undefined || !request.asked.has(response.uid)) return
    if (response.type === MessageType.BROADCAST_ACK) request.pendingAcks -= 1
    else if (!request.silent.delete(response.uid)) return
    if (response.type === MessageType.BROADCAST_CLIENT_COUNT) request.pendingAcks += response.data.clientCount
    request.listener.response(response)
    if (request.silent.size === 0 && request.pendingAcks === 0) this.#end(requestId)
  }

  onGreeting(id: string): void {
    for (const [requestId, { send, listener, silent }] of this.#open)
      if (listener.isRepeatable && silent.has(id)) send(requestId, id)
  }

  onServerRemoved(id: string): void {
    for (const requestId of [...this.#open.keys()]) this.receive(emptyResponse(id, requestId))
  }

  #end(requestId: string): void {
    const request = this.#open.get(requestId)
    if (request === undefined) return
    this.#open.delete(requestId)
    for (const timer of request.timers) clearTimeout(timer)
    request.listener.end?.(request.silent.size)
  }
}

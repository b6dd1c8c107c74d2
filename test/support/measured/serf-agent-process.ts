/**
 * A `serf agent` in its own process, with a listener on its RPC event stream. The listener runs in
 * the process of the benchmark, so its cost is not that of the agent. It only searches the raw
 * bytes for the name of the events, so that it is never the slowest part.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RpcClient } from '../../../src/agent/rpc/client.ts'
import { HANDSHAKE, REQUEST_HEADER, RPC_VERSION, STREAM } from '../../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../../src/agent/rpc/writer.ts'
import { dialAgent } from '../../../src/cli/connect.ts'
import { EVENT_NAME } from '../messages.ts'
import { killAtExit } from '../processes/child-process.ts'
import type { MeasuredMember } from './measured-member.ts'

/** The payload of every event that it sends. */
const PAYLOAD = new Uint8Array(32).fill(0x78)
const START_TIMEOUT = 10_000
let hosts = 0

function freshIp(): string {
  hosts += 1
  return `127.77.${(process.pid % 250) + 1}.${hosts}`
}

export class SerfAgentProcess implements MeasuredMember {
  readonly kind = 'serf agent'
  readonly name: string
  readonly ip: string
  readonly port = 7946
  readonly #child: ChildProcess
  readonly #client: RpcClient
  #listener: EventCounter | undefined

  private constructor(name: string, ip: string, child: ChildProcess, client: RpcClient) {
    this.name = name
    this.ip = ip
    this.#child = child
    this.#client = client
  }

  /** `listens` selects whether a listener counts its user events, or its log prints all events. */
  static async start(
    name: string,
    listens: 'with a listener' | 'alone' | 'prints its events' = 'with a listener',
    ip = freshIp(),
  ): Promise<SerfAgentProcess> {
    const rpc = `${ip}:7373`
    const level = listens === 'prints its events' ? 'info' : 'err'
    const flags = [`-node=${name}`, `-bind=${ip}:7946`, `-rpc-addr=${rpc}`, '-profile=lan']
    const child = spawn('serf', ['agent', ...flags, `-log-level=${level}`], {
      stdio: ['ignore', listens === 'prints its events' ? 'pipe' : 'ignore', 'ignore'],
    })
    killAtExit(child)
    const agent = new SerfAgentProcess(name, ip, child, await dialled(rpc))
    if (listens === 'with a listener') agent.#listener = await EventCounter.open(ip)
    return agent
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  async join(address: string): Promise<void> {
    const reached = await this.#client.call('join', { existing: [address], replay: false })
    if (reached !== 1) throw new Error(`the agent reached ${reached} of one address`)
  }

  /** Its log, if it was started to print events. */
  get output(): Readable {
    const { stdout } = this.#child
    if (stdout === null) throw new Error(`${this.name} has no output`)
    return stdout
  }

  async userEvent(name: string): Promise<void> {
    await this.#client.call('event', { name, payload: PAYLOAD, coalesce: false })
  }

  async setTags(version: string): Promise<void> {
    await this.#client.call('tags', { tags: { version }, deleteTags: null })
  }

  /**
   * Asks all members. Resolves with the milliseconds until the last ack, since an agent
   * answers by a script alone.
   */
  async query(name: string): Promise<number> {
    const count = await this.members()
    const from = performance.now()
    const everybody = { filterNodes: null, filterTags: null, requestAck: true, relayFactor: 0, timeout: 0 }
    const { pushed } = await this.#client.query({ ...everybody, name, payload: null })
    let acks = 0
    for await (const { type } of pushed) {
      if (type === 'ack') acks += 1
      if (acks === count) return performance.now() - from
    }
    return Number.POSITIVE_INFINITY
  }

  async members(): Promise<number> {
    return (await this.#client.call('members')).length
  }

  async received(): Promise<number> {
    return this.#listener?.count ?? 0
  }

  /** Kills the process, as a crash would end it. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const gone = once(this.#child, 'exit')
    this.#listener?.close()
    this.#client.close()
    this.#child.kill('SIGKILL')
    await gone
  }

  stop(): Promise<void> {
    return this.kill()
  }
}

async function dialled(rpc: string): Promise<RpcClient> {
  const endsAt = performance.now() + START_TIMEOUT
  for (;;) {
    try {
      return await dialAgent(rpc, '')
    } catch (error) {
      if (performance.now() > endsAt) throw error
      await sleep(50)
    }
  }
}

/** Counts the events on an agent's stream. */
class EventCounter {
  count = 0
  readonly #socket: Socket
  #rest: Buffer = Buffer.alloc(0)

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', (bytes: Buffer) => this.#scan(bytes))
    socket.on('error', () => undefined)
  }

  static async open(ip: string): Promise<EventCounter> {
    const socket = connect(7373, ip)
    await once(socket, 'connect')
    const counter = new EventCounter(socket)
    const writer = new RpcWriter()
    writer.reset()
    REQUEST_HEADER.write(writer, { command: 'handshake', seq: 1 })
    HANDSHAKE.write(writer, RPC_VERSION)
    REQUEST_HEADER.write(writer, { command: 'stream', seq: 2 })
    STREAM.write(writer, 'user')
    socket.write(writer.copy())
    await once(socket, 'data')
    return counter
  }

  close(): void {
    this.#socket.destroy()
  }

  #scan(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes])
    let at = all.indexOf(EVENT_NAME)
    let end = 0
    for (; at >= 0; at = all.indexOf(EVENT_NAME, end)) {
      this.count += 1
      end = at + EVENT_NAME.length
    }
    this.#rest = all.subarray(Math.max(end, all.length - EVENT_NAME.length + 1))
  }
}

/** One process of the wide benchmark. The first of a fleet sends, and the others receive. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { HOST } from '../../test/support/processes/brokers.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { median } from '../../test/support/report/statistics.ts'
import { TIMEOUT_MS } from '../messaging/clients/client.ts'
import { isLibrary, type Layout, type Peer, type Row } from './rows.ts'
import type { Endpoint, Open, Operation, Setup } from './systems/system.ts'
import { payloadOf, type Value } from './values.ts'

export type SystemName = 'Folkmoot' | 'previous' | 'floor' | Peer

async function openerOf(system: SystemName, layout: Layout): Promise<Open> {
  const isOwn = system === 'Folkmoot' || system === 'previous'
  if (layout === 'local') return (await import('./systems/local.ts'))[isOwn ? 'folkmoot' : 'alternative']
  if (layout === 'agents')
    return (await import('./systems/agents.ts')).besideAgent(isOwn ? 'Folkmoot' : 'Serf')
  if (layout === 'traced') await (await import('./systems/plumbing.ts')).startTracing()
  if (system === 'floor') return (await import('./systems/floor.ts')).open
  if (system === 'PostgreSQL') return (await import('./systems/postgres.ts')).open
  if (system === 'HTTPS') return (await import('./systems/https.ts')).open
  if (system === 'NATS') return (await import('./systems/nats.ts')).open
  if (system === 'Redis') return (await import('./systems/redis.ts')).open
  return (await import('./systems/folkmoot.ts')).open
}

// Subscribers report their progress by datagrams, so that every system has the same flow control.
const socket = createSocket('udp4')
await once(socket.bind(0, HOST), 'listening')
const receivedBy = new Map<number, number>()
let onProgress = (): void => undefined
socket.on('message', (report, { port }) => {
  receivedBy.set(port, report.readUInt32BE())
  onProgress()
})

/** The sending end of one row. */
class Sender {
  sent = 0
  /** The latest result, so that the compiler cannot drop a local call. */
  result: unknown
  /** In microseconds, and only for the rows of libraries, since reading the clock would slow the others down. */
  readonly latencies: number[] = []
  readonly #row: Row
  readonly #value: Value
  readonly #operation: Operation

  constructor(row: Row, operation: Operation) {
    this.#row = row
    this.#value = payloadOf(row)
    this.#operation = isLibrary(row) ? this.#timed(operation) : operation
  }

  #timed(operation: Operation): Operation {
    return async (value, index) => {
      const startedAt = performance.now()
      await operation(value, index)
      this.latencies.push(1_000 * (performance.now() - startedAt))
    }
  }

  /** Returns the number of operations. */
  async run(durationMs: number, isWarmUp: boolean): Promise<number> {
    const { kind, batch, layout, parts = 1 } = this.#row
    const [before, endsAt] = [this.sent, performance.now() + durationMs]
    // A warm-up needs many calls. Gossip between agents would fall behind, so they keep their pace.
    const pauseMs = isWarmUp && layout !== 'agents' ? undefined : this.#row.pauseMs
    if (kind === 'local') await this.#callLocally(endsAt)
    else if (kind === 'message') await this.#publish(endsAt, pauseMs)
    else await Promise.all(Array.from({ length: batch }, () => this.#call(endsAt, pauseMs)))
    return (this.sent - before) * parts
  }

  async #callLocally(endsAt: number): Promise<void> {
    do {
      this.#callBatch()
      await this.result
    } while (performance.now() < endsAt)
  }

  #callBatch(): void {
    for (let i = 0; i < this.#row.batch; i++) this.result = this.#operation(this.#value, this.sent++)
  }

  async #call(endsAt: number, pauseMs: number | undefined): Promise<void> {
    do {
      await this.#operation(this.#value, this.sent++)
      if (pauseMs) await sleep(pauseMs)
    } while (performance.now() < endsAt)
  }

  async #publish(endsAt: number, pauseMs: number | undefined): Promise<void> {
    const { batch, name } = this.#row
    const timer = setTimeout(() => {
      throw new Error(`messages were lost in the row ${name}`)
    }, TIMEOUT_MS)
    do {
      for (let i = 0; i < batch; i++) {
        await this.#operation(this.#value, this.sent++)
        if (pauseMs) await sleep(pauseMs)
      }
      await this.#received(this.sent - batch)
    } while (performance.now() < endsAt)
    await this.#received(this.sent)
    clearTimeout(timer)
  }

  async #received(count: number): Promise<void> {
    const subscribers = this.#row.processes - 1
    while (count > 0 && (receivedBy.size < subscribers || Math.min(...receivedBy.values()) < count))
      await new Promise<void>((resolve) => {
        onProgress = resolve
      })
  }
}

let endpoint: Endpoint
let sender: Sender

const functions = {
  async open(system: SystemName, setup: Setup) {
    endpoint = await (await openerOf(system, setup.layout))(setup)
    return { port: endpoint.port ?? 0, pid: endpoint.pid, progressPort: socket.address().port }
  },

  async receive(row: Row, progressPort: number): Promise<void> {
    let count = 0
    const onMessage = (): void => {
      if (++count % row.batch > 0) return
      const report = Buffer.alloc(4)
      report.writeUInt32BE(count)
      socket.send(report, progressPort, HOST)
    }
    await (row.kind === 'message' ? endpoint.listen?.(row, onMessage) : endpoint.serve?.(row, payloadOf(row)))
  },

  async prepare(row: Row, ports: readonly number[]): Promise<void> {
    const operation = await (row.kind === 'message'
      ? endpoint.publisher?.(row, ports)
      : endpoint.caller(row, ports))
    if (operation === undefined) throw new Error(`the system has no messages for the row ${row.name}`)
    receivedBy.clear()
    sender = new Sender(row, operation)
  },

  run: (durationMs: number, isWarmUp: boolean): Promise<number> => sender.run(durationMs, isWarmUp),

  /** The median since the last call of this function. */
  takeLatency: (): number => median(sender.latencies.splice(0)),
}

export type WideFunctions = typeof functions

serveCalls(functions)

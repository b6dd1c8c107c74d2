/** What the handlers of a workload wait for, and how they compute. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Draws } from '../../../support/draws.ts'
import { ConnectionPool } from '../../../support/overload/connection-pool.ts'
import type { Scope } from '../../../support/servers/programs.ts'

const PAGE_ROWS = 3_000
const POOL_CONNECTIONS = 10
const cell = new Int32Array(new SharedArrayBuffer(4))

interface Product {
  id: number
  name: string
  price: number
}

/** Starts a server that returns each line `ID MS` after that time. Returns its port. */
export async function serveQueries(scope: Scope): Promise<number> {
  const server = createServer({ noDelay: true }, (socket) => {
    const respond = (line: string): void => {
      // Responses that are due together share a write, as those of a database do.
      if (socket.writableCorked === 0) {
        socket.cork()
        setImmediate(() => socket.uncork())
      }
      socket.write(`${line}\n`)
    }
    createInterface(socket.on('error', () => undefined))
      .on('error', () => undefined)
      .on('line', (line) => setTimeout(respond, Number(line.split(' ')[1]), line))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  scope.after(() => server.close())
  return Object(server.address()).port
}

export class Backend {
  readonly draws: Draws
  readonly pool = new ConnectionPool(4)
  /** The number of handlers that have started. */
  calls = 0
  /** Nothing blocks after this time, so that a collapsed responder does not hold up the next workload. */
  endsAt = Number.POSITIVE_INFINITY
  readonly #socket: Socket
  readonly #callbacks: (() => void)[] = []
  #batch: Promise<void> | undefined
  #database: { read(): Promise<Product[]>; close(): unknown } | undefined

  constructor(queryPort: number, draws: Draws) {
    this.draws = draws
    this.#socket = connect({ host: '127.0.0.1', port: queryPort, noDelay: true })
    createInterface(this.#socket).on('line', (line) => this.#callbacks[Number.parseInt(line, 10)]())
  }

  /** Blocks the thread as computing does, but needs no core, for which the builds would compete. */
  block(durationMs: number): void {
    if (durationMs > 0 && performance.now() < this.endsAt) Atomics.wait(cell, 0, 0, durationMs)
  }

  /** A round trip on one shared connection. `parseMs` passes in the socket's callback, as in a driver. */
  query(durationMs: number, parseMs = 0): Promise<void> {
    return new Promise((resolve) => {
      this.#socket.write(`${this.#callbacks.length} ${durationMs}\n`)
      this.#callbacks.push(() => resolve(this.block(parseMs)))
    })
  }

  /** Waits for a task that serves all waiting calls, as a batching loader does. */
  joinBatch(delayMs: number, workMs: number): Promise<void> {
    this.#batch ??= sleep(delayMs).then(() => {
      this.block(workMs)
      this.#batch = undefined
    })
    return this.#batch
  }

  /** Stores the page in Redis or PostgreSQL, and opens the connections. */
  async openDatabase(url: string): Promise<void> {
    const json = JSON.stringify(
      Array.from({ length: PAGE_ROWS }, (_, id) => ({ id, name: `product <${id}>`, price: id / 7 })),
    )
    if (url.startsWith('redis:')) {
      const client = await (await import('redis')).createClient({ url }).connect()
      await client.set('page', json)
      this.#database = {
        read: async () => JSON.parse(String(await client.get('page'))),
        close: () => client.destroy(),
      }
    } else {
      const pool = new (await import('pg')).Pool({ connectionString: url, max: POOL_CONNECTIONS })
      pool.on('error', () => undefined)
      await pool.query(`CREATE TABLE IF NOT EXISTS page AS SELECT '${json}'::json AS products`)
      this.#database = {
        read: async () => (await pool.query('SELECT products FROM page')).rows[0].products,
        close: () => pool.end(),
      }
    }
    await Promise.all(Array.from({ length: POOL_CONNECTIONS }, () => this.renderPage()))
  }

  async renderPage(): Promise<string> {
    if (this.#database === undefined) throw new Error('the workload has no database')
    const products = await this.#database.read()
    return products
      .map(({ id, name, price }) => `<li id="${id}">${name.replaceAll('<', '&lt;')}: ${price.toFixed(2)}`)
      .join('')
  }

  async close(): Promise<void> {
    this.endsAt = 0
    this.#socket.destroy()
    await this.#database?.close()
  }
}

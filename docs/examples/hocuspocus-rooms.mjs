/** One object for each document of `hocuspocus.mjs`, and the tunnel that leads a WebSocket to it. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { duplexPair } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { Server } from '@hocuspocus/server'
import { objects } from 'folkmoot/objects'
import { loadDocument } from './hocuspocus-documents.mjs'

/**
 * @typedef {import('node:stream').Duplex} Duplex
 * @typedef {import('node:http').IncomingMessage} Request
 * @typedef {Partial<import('@hocuspocus/server').Configuration>} Configuration
 */

const SAVE_INTERVAL_MS = 2_000

/**
 * @param {import('pg').Pool} pool
 * @param {Configuration} configuration
 * @param {import('folkmoot/objects').OpenContext} context
 */
async function openRoom(pool, configuration, { key, signal }) {
  let save = async () => {}
  /** @type {import('@hocuspocus/server').Extension} */
  const extension = {
    async onLoadDocument({ document }) {
      save = await loadDocument(pool, key, document).catch((error) => {
        document.destroy()
        throw error
      })
    },
    async onConnect({ documentName }) {
      if (documentName !== key) throw new Error('the name of the document differs from the URL')
    },
  }
  const server = new Server({
    ...configuration,
    extensions: [extension, ...(configuration.extensions ?? [])],
  })
  // The direct connection loads the document, and keeps it loaded while it has no editor.
  const { document } = await server.hocuspocus.openDirectConnection(key)
  if (document === null) throw new Error('Hocuspocus has not opened the document')
  saveRegularly(save, signal)

  /** @type {Map<string, Duplex>} */
  const sockets = new Map()
  // A drain wants to move the document. Its providers reconnect, and then reach the next holder.
  signal.addEventListener('abort', () => {
    for (const socket of sockets.values()) socket.destroy()
  })
  return { server, document, sockets, signal, save }
}

/**
 * Its last round also saves a duplicate, for which Folkmoot does not call `save`.
 *
 * @param {() => Promise<void>} save
 * @param {AbortSignal} signal
 */
async function saveRegularly(save, signal) {
  let isLastRound = false
  while (!isLastRound) {
    await sleep(SAVE_INTERVAL_MS, undefined, { ref: false })
    isLastRound = signal.aborted
    await save().catch((error) => console.error(`a document is not saved yet: ${error.message}`))
  }
}

/**
 * The bytes of the HTTP request that has asked for a WebSocket.
 *
 * @param {Request} request
 * @param {Buffer} head
 */
function handshakeOf({ method, url, headers }, head) {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  return Buffer.concat([Buffer.from(`${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1'), head])
}

/**
 * Returns a listener for the event `upgrade` of an HTTP server. The path of the URL names the document.
 *
 * @param {import('folkmoot').Cluster} cluster
 * @param {import('pg').Pool} pool
 * @param {Configuration} configuration
 */
export function collaboration(cluster, pool, configuration = {}) {
  const rooms = objects(cluster, 'hocuspocus', {
    open: (context) => openRoom(pool, configuration, context),
    methods: {
      /**
       * Yields the bytes that Hocuspocus sends to one editor.
       *
       * @param {string} id
       * @param {Buffer} handshake
       * @returns {AsyncGenerator<Buffer>}
       */
      async *connect(room, id, handshake) {
        if (room.signal.aborted) return
        const [socket, serverSocket] = duplexPair()
        socket.on('close', () => serverSocket.destroy())
        serverSocket.on('close', () => socket.destroy())
        this.signal.addEventListener('abort', () => socket.destroy())
        room.sockets.set(id, socket)
        room.server.httpServer.emit('connection', serverSocket)
        socket.write(handshake)
        try {
          yield* socket
        } catch {
          // One of the ends has closed the connection.
        } finally {
          room.sockets.delete(id)
        }
      },
      /**
       * Returns false if the connection has closed, or the object has moved.
       *
       * @param {string} id
       * @param {Buffer} bytes
       */
      send(room, id, bytes) {
        room.sockets.get(id)?.write(bytes)
        return room.sockets.has(id)
      },
    },
    save: (room) => room.save(),
    close: (room) => room.document.destroy(),
  })

  /** @param {Request} request @param {Duplex} socket @param {Buffer} head @param {AbortSignal} signal */
  async function forward(request, socket, head, signal) {
    const name = decodeURIComponent(String(request.url).split('?')[0].slice(1))
    const id = randomUUID()
    async function toEditor() {
      for await (const bytes of rooms.stream(name, { signal }).connect(id, handshakeOf(request, head)))
        if (!socket.write(bytes)) await once(socket, 'drain', { signal })
    }
    async function toHolder() {
      for await (const bytes of socket) if (!(await rooms.get(name).send(id, bytes))) return
    }
    await Promise.race([toEditor(), toHolder()])
  }

  /** @param {Request} request @param {Duplex} socket @param {Buffer} head */
  return async function onUpgrade(request, socket, head) {
    const closed = new AbortController()
    try {
      await forward(request, socket, head, closed.signal)
    } catch (error) {
      if (!socket.destroyed) console.error(`an editor is disconnected: ${error}`)
    }
    socket.destroy()
    closed.abort()
  }
}

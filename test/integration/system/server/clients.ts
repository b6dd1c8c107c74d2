/** What each kind of client sees when a service with the guide's shutdown code gets SIGTERM. */
import assert from 'node:assert/strict'
import { type EventEmitter, once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { Agent as HttpsAgent } from 'node:https'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { PassThrough, type Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { WebSocket } from 'ws'
import { deferred } from '../../../../src/util/deferred.ts'
import { eventually } from '../../../support/eventually.ts'
import { blocksOf } from '../../docs/pages.ts'
import { StoppingProcess } from './stopping-process.ts'

const PROTOCOLS = {
  http: { isSecure: false, isHttp2: false },
  https: { isSecure: true, isHttp2: false },
  http2: { isSecure: true, isHttp2: true },
  'http2 without TLS': { isSecure: false, isHttp2: true },
  'https on an http2 server': { isSecure: true, isHttp2: false },
}
type Protocol = keyof typeof PROTOCOLS

const UNVERIFIED = { rejectUnauthorized: false }
/** The others wait. On a busy machine, 200 reconnects would block this process beyond the grace of an idle connection. */
const EAGER_RECONNECTS = 10
const LARGE_BYTES = 30_000_000
/** This fits into the window of HTTP/2 that a browser announces, and into the kernel's buffers. */
const MEDIUM_BYTES = 1_500_000
const WINDOW_BYTES = 2_000_000

/** Sends a request on its one connection, and resolves with the body of the response. */
type Send = (path: string, upload?: Readable) => Promise<Readable>

const headersOf = (path: string) => (path === '/events' ? { accept: 'text/event-stream' } : {})

class Trial {
  readonly isSecure: boolean
  readonly isHttp2: boolean
  readonly t: TestContext
  readonly service: StoppingProcess
  readonly port: number

  constructor(t: TestContext, protocol: Protocol, service: StoppingProcess, port: number) {
    this.t = t
    this.isSecure = PROTOCOLS[protocol].isSecure
    this.isHttp2 = PROTOCOLS[protocol].isHttp2
    this.service = service
    this.port = port
  }

  /** A socket that has sent nothing but the handshake of TLS, and does not close its own side. */
  async socket(isSecure = this.isSecure): Promise<Socket> {
    const options = { host: '127.0.0.1', port: this.port, allowHalfOpen: true }
    const ALPNProtocols = [this.isHttp2 ? 'h2' : 'http/1.1']
    const socket = isSecure ? connectTls({ ...options, ...UNVERIFIED, ALPNProtocols }) : connect(options)
    this.t.after(() => socket.destroy())
    await once(socket, isSecure ? 'secureConnect' : 'connect')
    return socket.on('error', () => undefined)
  }

  session(port = this.port) {
    const options = { ...UNVERIFIED, settings: { initialWindowSize: WINDOW_BYTES } }
    const session = connectHttp2(`${this.isSecure ? 'https' : 'http'}://127.0.0.1:${port}`, options)
    this.t.after(() => session.destroy())
    return session
      .on('error', () => undefined)
      .once('connect', () => session.setLocalWindowSize(WINDOW_BYTES))
  }

  client(port = this.port): Send {
    if (this.isHttp2) {
      const session = this.session(port)
      return async (path, upload) => {
        const stream = session.request({
          ':path': path,
          ':method': upload ? 'POST' : 'GET',
          ...headersOf(path),
        })
        upload?.pipe(stream)
        await once(stream, 'response')
        return stream
      }
    }
    const agent = new (this.isSecure ? HttpsAgent : Agent)({ keepAlive: true, ...UNVERIFIED })
    this.t.after(() => agent.destroy())
    const target = { protocol: this.isSecure ? 'https:' : 'http:', host: '127.0.0.1', port, agent }
    return (path, upload) =>
      new Promise((resolve, reject) => {
        const sent = request(
          { ...target, path, method: upload ? 'POST' : 'GET', headers: headersOf(path) },
          resolve,
        ).on('error', reject)
        if (upload === undefined) sent.end()
        else upload.pipe(sent)
      })
  }

  async webSocket(path: string): Promise<WebSocket> {
    const socket = new WebSocket(
      `${this.isSecure ? 'wss' : 'ws'}://127.0.0.1:${this.port}${path}`,
      UNVERIFIED,
    )
    this.t.after(() => socket.terminate())
    await once(socket, 'open')
    return socket
  }

  stop(): void {
    this.service.child.kill('SIGTERM')
  }

  /** Lets the handlers that wait go on. */
  release(): void {
    this.service.child.kill('SIGUSR2')
  }

  /**
   * Resolves when the service has closed a WebSocket by itself, and so would have closed any other
   * connection that it takes for idle. `onClosing` is called when it accepts no more connections.
   */
  async stopBeyondGrace(onClosing = (): void => undefined): Promise<void> {
    const tunnel = this.isHttp2 ? await this.tunnel() : undefined
    if (tunnel === undefined) (await this.webSocket('/known')).once('close', onClosing)
    else tunnel.once('goaway', onClosing)
    const forgotten = tunnel ?? (await this.webSocket('/forgotten'))
    this.stop()
    await closeOf(forgotten)
  }

  /** A session with a WebSocket over HTTP/2. */
  async tunnel(): Promise<EventEmitter> {
    const session = this.session()
    await once(session, 'remoteSettings')
    const stream = session.request({ ':method': 'CONNECT', ':protocol': 'websocket', ':path': '/' })
    await once(stream, 'response')
    stream.on('error', () => undefined).resume()
    return session
  }

  /** A port that leads to the service, and whose responses can be held up as on a slow network. */
  async slowNetwork(): Promise<{ port: number; pause(): void; resume(): void }> {
    const sockets: Socket[] = []
    const proxy = createServer({ allowHalfOpen: true }, (client) => {
      const upstream = connect({ host: '127.0.0.1', port: this.port, allowHalfOpen: true })
      client.pipe(upstream).pipe(client)
      upstream.on('error', () => client.destroy())
      client.on('error', () => upstream.destroy())
      sockets.push(upstream, client)
    })
    this.t.after(() => {
      proxy.close()
      for (const socket of sockets) socket.destroy()
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const { port } = proxy.address() as AddressInfo
    return { port, pause: () => sockets[0].unpipe(), resume: () => sockets[0].pipe(sockets[1]) }
  }
}

/** Unlike `once()`, it does not reject at an error. */
const closeOf = (emitter: EventEmitter) => new Promise((resolve) => emitter.once('close', resolve))
const lengthOf = async (body: Readable): Promise<number> => Buffer.concat(await body.toArray()).length

const CLIENTS: Record<string, (trial: Trial) => Promise<void>> = {
  async 'an idle WebSocket'(trial) {
    if (trial.isHttp2) {
      const tunnel = await trial.tunnel()
      trial.stop()
      await closeOf(tunnel)
      return
    }
    const sockets = [await trial.webSocket('/known'), await trial.webSocket('/forgotten')]
    trial.stop()
    const codes = await Promise.all(sockets.map(async (socket) => (await once(socket, 'close'))[0]))
    assert.deepEqual(codes, [4000, 1001])
  },

  async 'a connection without a request'(trial) {
    await trial.socket(false)
    await trial.socket()
    // The service has accepted the two connections before this one, which stays idle too.
    assert.equal(await text(await trial.client()('/')), 'hello')
    trial.stop()
  },

  async 'a streamed response'(trial) {
    const body = await trial.client()('/words')
    await trial.stopBeyondGrace()
    trial.release()
    assert.equal(await text(body), '첫 /words alive')
  },

  async 'a slow reader of one large end()'(trial) {
    const body = await trial.client()(`/bytes?count=${LARGE_BYTES}`)
    await trial.stopBeyondGrace()
    assert.equal(await lengthOf(body), LARGE_BYTES)
  },

  async "a slow network, for which a response waits in the kernel's buffer"(trial) {
    const network = await trial.slowNetwork()
    const response = trial.client(network.port)(`/later-bytes?count=${MEDIUM_BYTES}`)
    await trial.service.printed(/handling \/later-bytes/)
    network.pause()
    await trial.stopBeyondGrace(() => trial.release())
    network.resume()
    assert.equal(await lengthOf(await response), MEDIUM_BYTES + '/later-bytes alive'.length)
  },

  async 'an endless event stream'(trial) {
    const body = (await trial.client()('/events')).on('error', () => undefined).setEncoding('utf8')
    assert.deepEqual(await once(body, 'data'), ['data: 안녕\n\n'])
    trial.stop()
    await closeOf(body)
  },

  async '200 busy keep-alive connections'(trial) {
    const clients = Array.from({ length: 200 }, () => trial.client())
    const closed = new Set<Send>()
    const allClosed = deferred()
    const onClosed = (send: Send) => closed.add(send).size === clients.length && allClosed.resolve()
    const ask = async (send: Send) => {
      const response = await send('/')
      assert.equal(await text(response), 'hello')
      if (Object(response).headers?.connection !== 'close') return
      onClosed(send)
      if (closed.size > EAGER_RECONNECTS) await allClosed.promise
    }
    await Promise.all(clients.map(ask))
    let answered = clients.length
    const endings = clients.map(async (send) => {
      try {
        for (;;) {
          await ask(send)
          answered += 1
        }
      } catch (error) {
        onClosed(send)
        return `${Object(error).code} ${error}`
      }
    })
    await eventually('the clients are busy', () => answered > 1_000, { every: 10 })
    trial.stop()
    // Each of these errors tells a client that it can send its request elsewhere.
    const refusal = trial.isHttp2 ? /REFUSED_STREAM|GOAWAY_SESSION|INVALID_SESSION/ : /ECONNREFUSED/
    for (const ending of await Promise.all(endings)) assert.match(ending, refusal)
    assert.equal(Number(await trial.service.printed(/^handled (\d+)\n/m)), answered)
  },

  async 'an upload'(trial) {
    const upload = new PassThrough()
    const response = trial.client()('/upload', upload)
    upload.write(Buffer.alloc(100_000))
    await trial.service.printed(/handling \/upload/)
    await trial.stopBeyondGrace()
    upload.end(Buffer.alloc(900_000))
    assert.equal(await text(await response), '1000000')
  },

  async 'pipelined requests'(trial) {
    const paths = ['/first', '/second', '/third']
    let bodies: Promise<string[]>
    if (trial.isHttp2) {
      const send = trial.client()
      bodies = Promise.all(paths.map(async (path) => await text(await send(path))))
    } else {
      const socket = await trial.socket()
      socket.write(paths.map((path) => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`).join(''))
      bodies = text(socket).then((received) => received.match(/\/\w+ alive/g) ?? [])
    }
    await trial.service.printed(/handling \/third/)
    await trial.stopBeyondGrace()
    trial.release()
    assert.deepEqual(await bodies, ['/first alive', '/second alive', '/third alive'])
  },
}

/** The guide's call of `handleSignals()`. */
function recipe(): string {
  const block = blocksOf('docs/guide/graceful-shutdown.md').find(({ code }) => code.includes('isEndless'))
  assert.ok(block)
  return block.code.slice(block.code.indexOf('handleSignals('))
}

export function testClients(
  protocol: Protocol,
  line: string,
  nodeOf: (line: string) => Promise<string> | string,
): void {
  describe(`${protocol} on Node.js ${line}`, { concurrency: 2 }, () => {
    for (const [name, client] of Object.entries(CLIENTS))
      test(`${name} loses nothing, and does not hold the drain`, async (t) => {
        const program = new URL('./service.js', import.meta.url)
        const service = new StoppingProcess(t, program, [protocol, recipe()], await nodeOf(line))
        await client(new Trial(t, protocol, service, await service.port()))
        await service.assertCleanExit()
      })
  })
}

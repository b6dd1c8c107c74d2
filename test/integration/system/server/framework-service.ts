/**
 * A service of one framework, whose shutdown code is one call. `/slow` responds after SIGUSR2,
 * `/large` with 30 MB, and `/socket` is a WebSocket. It prints its port.
 */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Cluster, handleSignals } from 'folkmoot'

const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'one', leavePropagateDelay: 0 })
const released = once(process, 'SIGUSR2')
const large = () => Buffer.alloc(30_000_000)

async function slow(): Promise<string> {
  console.log('handling /slow')
  await released
  return `느린 ${cluster.state}`
}

async function addWebSockets(server: Server): Promise<void> {
  const { WebSocketServer } = await import('ws')
  new WebSocketServer({ server })
}

async function fastify(host: string): Promise<Server> {
  const app = (await import('fastify')).default()
  await app.register((await import('@fastify/websocket')).default)
  app.get('/slow', slow)
  app.get('/large', async () => large())
  app.get('/socket', { websocket: true }, () => undefined)
  app.addHook('onClose', async () => console.log(`closed when ${cluster.state}`))
  await app.listen({ host, port: 0 })
  handleSignals(cluster, { server: app.server, ended: () => app.close() })
  return app.server
}

/** Socket.IO is attached after the call, and then replaces the listeners of the server. */
async function socketIo(): Promise<Server> {
  const server = createServer(async ({ url }, response) =>
    response.end(url === '/slow' ? await slow() : large()),
  )
  handleSignals(cluster, {
    server,
    drain: { until: () => io.close() },
  })
  const io = new (await import('socket.io')).Server(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

const FRAMEWORKS: Record<string, () => Promise<Server>> = {
  Fastify: () => fastify('127.0.0.1'),

  'Fastify on localhost'() {
    // Not every machine has both addresses in its hosts file.
    const { lookup } = dns
    const both = [
      { address: '127.0.0.1', family: 4 },
      { address: '::1', family: 6 },
    ]
    Reflect.set(dns, 'lookup', (host: string, options: object, callback: (...args: unknown[]) => void) =>
      host === 'localhost' && 'all' in Object(options)
        ? callback(null, both)
        : Reflect.apply(lookup, dns, [host, options, callback]),
    )
    return fastify('localhost')
  },

  async Express() {
    const app = (await import('express')).default()
    app.get('/slow', async (_, response) => void response.send(await slow()))
    app.get('/large', (_, response) => void response.send(large()))
    const server = app.listen(0, '127.0.0.1')
    handleSignals(cluster, { server })
    await Promise.all([once(server, 'listening'), addWebSockets(server)])
    return server
  },

  async NestJS() {
    const { Controller, Get, Module, StreamableFile } = await import('@nestjs/common')
    const { NestFactory } = await import('@nestjs/core')
    class Routes {
      slow() {
        return slow()
      }
      large() {
        return new StreamableFile(large())
      }
      onApplicationShutdown() {
        console.log(`closed when ${cluster.state}`)
      }
    }
    for (const route of ['slow', 'large'])
      Get(route)(Routes.prototype, route, Object(Object.getOwnPropertyDescriptor(Routes.prototype, route)))
    Controller()(Routes)
    class Application {}
    Module({ controllers: [Routes] })(Application)
    const app = await NestFactory.create(Application, { logger: false })
    await addWebSockets(app.getHttpServer())
    handleSignals(cluster, { server: app.getHttpServer(), ended: () => app.close() })
    return await app.listen(0, '127.0.0.1')
  },

  'Socket.IO': socketIo,
}

const server = await FRAMEWORKS[process.argv[2]]()
console.log(`port ${(server.address() as AddressInfo).port}`)

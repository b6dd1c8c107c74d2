/**
 * A service of a framework that handles SIGTERM itself, or of a proxy. Its arguments are the framework,
 * a seed, and the port of an upstream server. Its job finishes after SIGUSR2.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import express from 'express'
import { Cluster, handleSignals } from 'folkmoot'

const [framework, seed, upstream] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName: 'web', bind: '127.0.0.1:0', threads: 'one', seeds: [seed] })
const released = once(process, 'SIGUSR2')
cluster.subscribe('job', async () => {
  console.log('the job runs')
  await released
  return 'done'
})

/** The framework's SIGTERM must end the process although a pool is still open. */
function expectSecondSignal() {
  setInterval(() => undefined, 1_000)
  const { kill } = process
  process.kill = (pid, signal) => {
    console.log(`sending ${signal}`)
    return kill(pid, signal)
  }
}

async function apollo(optionsOf) {
  const { ApolloServer } = await import('@apollo/server')
  const { expressMiddleware } = await import('@as-integrations/express5')
  const app = express()
  const server = createServer(app)
  const resolvers = { Query: { ok: () => true } }
  const graphql = new ApolloServer({
    typeDefs: 'type Query { ok: Boolean }',
    resolvers,
    nodeEnv: 'production',
    ...optionsOf(server),
  })
  await graphql.start()
  app.use(express.json(), expressMiddleware(graphql))
  return { server, graphql }
}

const FRAMEWORKS = {
  async Apollo() {
    const { ApolloServerPluginDrainHttpServer } = await import('@apollo/server/plugin/drainHttpServer')
    const { server } = await apollo((httpServer) => ({
      plugins: [ApolloServerPluginDrainHttpServer({ httpServer })],
    }))
    expectSecondSignal()
    handleSignals(cluster, { server })
    return server.listen(0, '127.0.0.1')
  },

  async 'Apollo without its handler'() {
    const { server, graphql } = await apollo(() => ({ stopOnTerminationSignals: false }))
    handleSignals(cluster, { server, closeDelay: 1_000, ended: () => graphql.stop() })
    return server.listen(0, '127.0.0.1')
  },

  async NestJS() {
    const { Module } = await import('@nestjs/common')
    const { NestFactory } = await import('@nestjs/core')
    class Application {
      beforeApplicationShutdown() {
        return new Promise((resolve) => setTimeout(resolve, 1_000))
      }
    }
    Module({})(Application)
    const app = (await NestFactory.create(Application, { logger: false })).enableShutdownHooks()
    expectSecondSignal()
    handleSignals(cluster, { server: app.getHttpServer(), ended: () => app.close() })
    return await app.listen(0, '127.0.0.1')
  },

  async 'Hocuspocus without its handler'() {
    const { Server } = await import('@hocuspocus/server')
    const hocuspocus = new Server({ address: '127.0.0.1', port: 0, quiet: true, stopOnSignals: false })
    handleSignals(cluster, { server: hocuspocus.httpServer, drain: { until: () => hocuspocus.destroy() } })
    await hocuspocus.listen()
    return hocuspocus.httpServer
  },

  async 'http-proxy-middleware'() {
    const { createProxyMiddleware } = await import('http-proxy-middleware')
    const proxy = createProxyMiddleware({ target: `http://127.0.0.1:${upstream}`, ws: true })
    const server = express().use(proxy).listen(0, '127.0.0.1').on('upgrade', proxy.upgrade)
    handleSignals(cluster, { server, isEndless: ({ url }) => url === '/events' })
    return server
  },
}

const server = await FRAMEWORKS[framework]()
if (!server.listening) await once(server, 'listening')
console.log(`port ${server.address().port}`)

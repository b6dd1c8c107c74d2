/**
 * An HTTP service that is a member, as the recipe in docs/guide/recipes.md, with the dashboard
 * below `/cluster`. It drains at a signal. Its arguments are its name and a seed. In a process
 * group of workers, all have the same arguments, so the name ends with the number of the process.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import { dashboard } from 'folkmoot/dashboard'

/** Milliseconds in which the process does nothing else after a request for `/busy`. */
const BUSY = 600

const [nodeName, seed] = process.argv.slice(2)
const server = createServer((request, response) => {
  if (!server.listening) response.setHeader('connection', 'close')
  page(request, response, () => {
    const isSlow = request.url === '/slow'
    // The client then knows that this process has its request.
    if (isSlow) response.flushHeaders()
    if (request.url === '/busy') {
      response.flushHeaders()
      setImmediate(() => {
        for (const end = performance.now() + BUSY; performance.now() < end; );
      })
    }
    setTimeout(() => response.end('done'), isSlow ? 1_000 : 50 * Math.random())
  })
})
server.listen(0, '127.0.0.1')
await once(server, 'listening')
const address = server.address()
const http = typeof address === 'object' ? String(address?.port) : ''
const cluster = await Cluster.create({
  nodeName: nodeName.replace('PID', String(process.pid)),
  bind: '127.0.0.1:0',
  tags: { role: 'web', http },
})
const page = dashboard(cluster, { open: true, path: '/cluster' })
handleSignals(cluster, { drain: { until: () => new Promise((resolve) => server.close(resolve)) } })
await cluster.join([seed])
console.log('ready')

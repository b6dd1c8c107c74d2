/**
 * The primary process of `node:cluster`, with one worker that runs the HTTP service. At SIGTERM it
 * passes the signal on to the worker, and at SIGHUP it disconnects it. SIGINT ends this process at
 * once, as it does without a listener.
 */
import cluster from 'node:cluster'
import { join } from 'node:path'

cluster.setupPrimary({ exec: join(import.meta.dirname, 'http-service.js'), args: process.argv.slice(2) })
const worker = cluster.fork()
process.on('SIGTERM', () => worker.process.kill('SIGTERM'))
process.on('SIGHUP', () => cluster.disconnect())
// The process must not end before its worker.
const alive = setInterval(() => undefined, 60_000)
worker.process.once('exit', (code, signal) => {
  clearInterval(alive)
  process.exitCode = code ?? 1
  console.log(`worker ended by ${signal ?? 'itself'}`)
})
console.log(`worker ${worker.process.pid}`)

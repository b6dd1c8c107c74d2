/**
 * A primary process of `node:cluster` that leaves the member to its workers. At SIGHUP it
 * replaces its workers one after the other. Its arguments are the number of workers, their program,
 * and its arguments.
 */
import cluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'

const [workers, exec, ...args] = process.argv.slice(2)
cluster.setupPrimary({ exec, args })

async function start(): Promise<void> {
  await once(cluster.fork(), 'message')
}

async function replace(old: Worker): Promise<void> {
  await start()
  const ended = once(old, 'exit')
  old.process.kill('SIGTERM')
  await ended
}

await Promise.all(Array.from({ length: Number(workers) }, start))
console.log('started')
process.on('SIGHUP', async () => {
  for (const old of Object.values(cluster.workers ?? {})) if (old !== undefined) await replace(old)
  console.log('reloaded')
})

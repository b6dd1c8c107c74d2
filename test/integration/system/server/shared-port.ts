/** Two workers of `node:cluster` on one port. SIGUSR2 replaces them one by one, and SIGTERM stops them. */
import assert from 'node:assert/strict'
import nodeCluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'
import { createServer } from 'node:http'

async function start(): Promise<{ worker: Worker; port: number }> {
  const worker = nodeCluster.fork()
  const [{ port }] = await once(worker, 'listening')
  return { worker, port }
}

async function stop(worker: Worker): Promise<void> {
  worker.process.kill('SIGTERM')
  assert.deepEqual(await once(worker, 'exit'), [0, null])
}

if (nodeCluster.isPrimary) {
  const running = [await start(), await start()]
  process.on('SIGUSR2', async () => {
    for (const [i, { worker }] of running.entries()) {
      running[i] = await start()
      await stop(worker)
    }
    console.log('replaced')
  })
  process.on('SIGTERM', () => Promise.all(running.map(({ worker }) => stop(worker))))
  console.log(`port ${running[0].port}`)
} else {
  const { Cluster, handleSignals } = await import('folkmoot')
  const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'one', leavePropagateDelay: 0 })
  const server = createServer((_, response) => setTimeout(() => response.end(String(process.pid)), 10))
  handleSignals(cluster, { server, closeDelay: 100 })
  server.listen(0, '127.0.0.1')
}

/**
 * A primary of `node:cluster` that hosts the member. SIGHUP replaces its workers one at a time, and
 * SIGTERM stops them before the member leaves. See the guide "Shared member".
 */
import nodeCluster from 'node:cluster'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { handleSignals } from 'folkmoot'
// This process creates the member before any worker exists, which makes it the host process.
import { cluster } from './share-member.mjs'

/** @typedef {import('node:cluster').Worker} Worker */

const WORKERS = Number(process.env.WORKERS || availableParallelism())
/** @type {Set<Worker>} */
const workers = new Set()
let isStopping = false
// This process handles signals itself, or it would hand the member over to a worker while jobs are still running.
const { close } = handleSignals(cluster, { signals: [] })

/** Resolves when the new worker is ready, and rejects if it exits before that. */
async function startWorker() {
  if (isStopping) return
  const worker = nodeCluster.fork()
  workers.add(worker)
  worker.on('exit', () => workers.delete(worker))
  await new Promise((resolve, reject) => {
    worker.on('message', (message) => message === 'ready' && resolve(undefined))
    worker.on('exit', () => reject(new Error('a worker has exited during its start')))
  })
  worker.on('exit', () => enqueue(startMissingWorkers))
}

/** @param {Worker} worker */
async function stopWorker(worker) {
  if (!workers.has(worker)) return
  // After a second SIGTERM, the worker would not exit with 0.
  if (!worker.process.killed) worker.process.kill('SIGTERM')
  await new Promise((resolve) => worker.on('exit', resolve))
}

async function startMissingWorkers() {
  try {
    await Promise.all(Array.from({ length: WORKERS - workers.size }, startWorker))
  } catch (error) {
    if (isStopping) return
    console.error(error)
    process.exitCode = 1
    await stop()
  }
}

async function reload() {
  try {
    for (const old of [...workers]) {
      await startWorker()
      await stopWorker(old)
    }
  } catch (error) {
    if (!isStopping) console.error('the reload has failed, so the remaining old workers keep running', error)
  }
}

async function stop() {
  if (isStopping) return
  isStopping = true
  await Promise.all([...workers].map(stopWorker))
  await close()
}

let lastStep = Promise.resolve()
/**
 * Runs one step at a time, so that two steps never replace the same worker.
 *
 * @param {() => Promise<void>} step
 */
function enqueue(step) {
  lastStep = lastStep.then(step)
}

nodeCluster.setupPrimary({ exec: fileURLToPath(new URL('share-worker.mjs', import.meta.url)) })
enqueue(startMissingWorkers)
process.on('SIGHUP', () => enqueue(reload))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, stop)

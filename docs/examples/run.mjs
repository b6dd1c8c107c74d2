/**
 * Runs an example as three processes, and restarts any that exits, as a process manager would.
 *
 *     node run.mjs chat|cache|rooms|job
 */
import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { createBalancer } from './balancer.mjs'

const EXAMPLES = ['chat', 'cache', 'rooms', 'job']
const example = process.argv[2]
if (!EXAMPLES.includes(example)) {
  console.error(`Usage: node run.mjs ${EXAMPLES.join('|')}`)
  process.exit(1)
}

const { HOST = '127.0.0.1' } = process.env
const program = fileURLToPath(new URL(`${example}.mjs`, import.meta.url))
const numbers = [1, 2, 3]
const SEEDS = numbers.map((number) => `${HOST}:${7950 + number}`).join()
const children = new Map()
const balancer = createBalancer(numbers.map((number) => ({ host: HOST, port: 3000 + number })))
let isStopping = false

/** @param {number} number */
function start(number) {
  if (isStopping) return
  const NAME = `${example}-${number}`
  const env = {
    ...process.env,
    NAME,
    HOST,
    PORT: `${3000 + number}`,
    CLUSTER_PORT: `${7950 + number}`,
    SEEDS,
  }
  const child = spawn(process.execPath, [program], { env, stdio: 'inherit' })
  children.set(number, child)
  console.log(`${NAME} has process ID ${child.pid}`)
  child.on('exit', (code, signal) => {
    console.log(`${NAME} exited with ${signal ?? `status ${code}`}`)
    // An error, such as a port that is in use, would only repeat.
    if (code) stop(code)
    else if (!isStopping) setTimeout(start, 2_000, number)
  })
}

/** @param {number} status */
function stop(status) {
  if (isStopping) return
  isStopping = true
  process.exitCode = status
  balancer.close()
  // On Windows, kill() allows no graceful shutdown, and the console sends Ctrl-C to the children too.
  if (process.platform === 'win32' && status === 0) return
  for (const child of children.values()) child.kill('SIGTERM')
}

/**
 * Prints the address as soon as an instance responds there.
 *
 * @param {string} url
 */
async function announce(url) {
  while (!isStopping) {
    if (await fetch(url, { method: 'HEAD', headers: { connection: 'close' } }).catch(() => false))
      return console.log(`Open ${url}`)
    await sleep(100)
  }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGBREAK']) process.on(signal, () => stop(0))
numbers.forEach(start)
// The clients of the chat need one address, so that they can move between the instances.
if (example === 'chat') {
  balancer.listen(3000, HOST, () => announce(`http://${HOST}:3000`))
  balancer.on('error', (error) => {
    console.error(error.message)
    stop(1)
  })
}

/**
 * Runs an example as several processes, and restarts any that exits, as a process manager would.
 *
 *     node run.mjs chat|cache|rooms|auction|job|stream|mqtt
 */
import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { createBalancer } from './balancer.mjs'

const EXAMPLES = ['chat', 'cache', 'rooms', 'auction', 'job', 'stream', 'mqtt']
const example = process.argv[2]
if (!EXAMPLES.includes(example)) {
  console.error(`Usage: node run.mjs ${EXAMPLES.join('|')}`)
  process.exit(1)
}

const { HOST = '127.0.0.1' } = process.env
const servers = example === 'stream' ? ['stream-gateway', 'stream-gateway'] : [example, example, example]
const programs = example === 'stream' ? [...servers, 'stream-worker', 'stream-worker'] : servers
const numbers = programs.map((_, i) => i + 1)
const SEEDS = numbers.map((number) => `${HOST}:${7950 + number}`).join()
const children = new Map()
const balancer = createBalancer(servers.map((_, i) => ({ host: HOST, port: 3001 + i })))
let isStopping = false

/** @param {number} number */
function start(number) {
  if (isStopping) return
  const program = programs[number - 1]
  const NAME = `${program}-${number}`
  const env = {
    ...process.env,
    NAME,
    HOST,
    PORT: `${3000 + number}`,
    CLUSTER_PORT: `${7950 + number}`,
    SEEDS,
  }
  const file = fileURLToPath(new URL(`${program}.mjs`, import.meta.url))
  const child = spawn(process.execPath, [file], { env, stdio: 'inherit' })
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
// Browsers need one address, so that they can move between the instances.
if (['chat', 'auction', 'stream'].includes(example)) {
  balancer.listen(3000, HOST, () => announce(`http://${HOST}:3000`))
  balancer.on('error', (error) => {
    console.error(error.message)
    stop(1)
  })
}

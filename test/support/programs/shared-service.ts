/**
 * An HTTP service of several processes that share a member: `shared-service.js DIRECTORY SEED PORT`.
 * Port 0 gives each process its own port, which the tag `http` shows. It responds with its process
 * ID, and sends recorded events until it drains or the directory has a file `stop`.
 */
import { once } from 'node:events'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { Server } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { EventRecorder } from '../event-recorder.ts'
import { LOAD_TOLERANT } from '../local.ts'

/** The content of `deployment.json` in the directory. */
export interface Deployment {
  /** The start of the name of the file with the records of this process. */
  generation: string
  /** The entry module of Folkmoot. Default: this build. */
  entry: string | undefined
  eventsPerSecond: number
}

const [share, seed, port] = process.argv.slice(2)
const { generation, entry, eventsPerSecond }: Deployment = JSON.parse(
  readFileSync(join(share, 'deployment.json'), 'utf8'),
)
const specifier = entry === undefined ? 'folkmoot' : pathToFileURL(entry).href
const { Cluster, handleSignals }: typeof import('folkmoot') = await import(specifier)
const server = createServer((_request, response) => {
  if (!server.listening) response.setHeader('connection', 'close')
  setTimeout(() => response.end(String(process.pid)), 20 * Math.random())
})
server.listen(Number(port))
await once(server, 'listening')
const address = server.address()
const http = typeof address === 'object' ? String(address?.port) : ''
const cluster = await Cluster.create({
  ...LOAD_TOLERANT,
  share,
  nodeName: 'web',
  bind: 'eth0',
  trustedNetwork: true,
  seeds: [seed],
  tags: { role: 'web', http },
})
const id = `${generation}-${process.pid}`
let lines = ''
const save = () => {
  appendFileSync(join(share, id), lines)
  lines = ''
}
const recorder = new EventRecorder(cluster, {
  process: id,
  add: (record) => {
    lines += `${JSON.stringify(record)}\n`
  },
})
setInterval(() => {
  if (server.listening && !existsSync(join(share, 'stop'))) void recorder.send('load')
}, 1_000 / eventsPerSecond).unref()
setInterval(save, 200).unref()
process.once('exit', () => {
  recorder.record({ type: 'exited', isFlushed: true })
  if (existsSync(share)) save()
})
// On Node.js 26, `server.close()` would drop the connections whose request is still in flight.
const until = () => new Promise((resolve) => Server.prototype.close.call(server, resolve))
handleSignals(cluster, { drain: { until } })
process.send?.('ready')
console.log('ready')

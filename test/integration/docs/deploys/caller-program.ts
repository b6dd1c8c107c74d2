/**
 * A member that calls a service during its deploy. It also plays the browsers and the model server of that
 * service. Its argument is its options as JSON.
 */
import { once } from 'node:events'
import { Agent, createServer, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { serveCalls } from '../../../support/processes/child-process.ts'

const CALL_INTERVAL_MS = 100
const tags = { role: 'web' }

const cluster = await Cluster.create({ nodeName: 'caller', ...JSON.parse(process.argv[2]) })
let isModelUp = false
createServer((_request, response) => {
  if (isModelUp) response.end('an answer')
  else response.writeHead(503).end('an error page')
}).listen(8000, '127.0.0.1')

let openWebSockets = 0
let keys = 0
const calls = {
  lookup: () => cluster.requestOwner(`key-${keys++}`, 'lookup', '', { tags }),
  job: () => cluster.requestAny('job', '', { tags, timeout: 100_000 }),
}
type Topic = keyof typeof calls

const responders = { lookup: new Set<string>(), job: new Set<string>() }
const failures: string[] = []
const departures: string[] = []
for (const type of ['member-leave', 'member-failed'] as const) cluster.on(type, () => departures.push(type))
const loops: Promise<void>[] = []
let isStopping = false

async function call(topic: Topic): Promise<void> {
  try {
    responders[topic].add((await calls[topic]()).text())
  } catch (error) {
    failures.push(`${topic}: ${error}`)
  }
}

async function loop(topic: Topic): Promise<void> {
  while (!isStopping) await Promise.all([call(topic), sleep(CALL_INTERVAL_MS)])
}

const functions = {
  /** Stands in for the other instances of the service, so that each key always has an owner. */
  async serveLookups(): Promise<void> {
    cluster.subscribe('lookup', () => 'caller')
    await cluster.setTags(tags)
  },
  async runJobs(count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => call('job')))
  },
  startLoops(topic: Topic, count: number): void {
    for (let i = 0; i < count; i++) loops.push(loop(topic))
  },
  /** Resolves with all failures so far. */
  async stopLoops(): Promise<string[]> {
    isStopping = true
    await Promise.all(loops.splice(0))
    isStopping = false
    return failures
  },
  /** Keeps an HTTP connection in use until the server has closed, as a load balancer does. */
  keepConnectionBusy(url: string): Promise<void> {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    return new Promise((resolve, reject) => {
      const ask = () =>
        get(url, { agent }, (response) => response.resume().on('end', resolve).on('end', ask)).on(
          'error',
          reject,
        )
      ask()
    })
  },
  /** Opens a WebSocket that never responds, as that of a browser which has lost its network. */
  async openWebSocket(url: string, path: string): Promise<void> {
    // The first request lets the application find its server, so both must reach the same process.
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    const [response] = await once(get(url, { agent }), 'response')
    await once(response.resume(), 'end')
    const headers = {
      connection: 'upgrade',
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': Buffer.alloc(16).toString('base64'),
    }
    const request = get(url + path, { agent, headers })
    request.on('response', ({ statusCode }) => request.destroy(new Error(`${path}: status ${statusCode}`)))
    const [, socket] = await once(request, 'upgrade')
    openWebSockets += 1
    socket.on('error', () => undefined)
    socket.on('close', () => (openWebSockets -= 1)).resume()
  },
  countWebSockets: (): number => openWebSockets,
  setModelUp(isUp: boolean): void {
    isModelUp = isUp
  },
  /** Resolves with the answer of a worker that reports this state of its model server, or with the error. */
  askModel: (model: 'up' | 'down'): Promise<string> =>
    cluster.requestAny('answer', '', { tags: { ...tags, model }, timeout: 30_000 }).then(
      (reply) => reply.text(),
      (error) => String(error),
    ),
  countResponders: (topic: Topic): number => responders[topic].size,
  isServiceReady: (): boolean => cluster.members({ tags, ready: true }).length > 0,
  hasDirectLink: (): boolean => cluster.links().some(({ path }) => path === 'direct'),
  departures: (): string[] => departures,
}
export type CallerFunctions = typeof functions
serveCalls(functions)

/** A member that calls a service during its deploy. Its argument is its options as JSON. */
import { Agent, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { serveCalls } from '../../../support/processes/child-process.ts'

const CALL_INTERVAL_MS = 100
const tags = { role: 'web' }

const cluster = await Cluster.create({ nodeName: 'caller', ...JSON.parse(process.argv[2]) })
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
  countResponders: (topic: Topic): number => responders[topic].size,
  isServiceReady: (): boolean => cluster.members({ tags, ready: true }).length > 0,
  hasDirectLink: (): boolean => cluster.links().some(({ path }) => path === 'direct'),
  departures: (): string[] => departures,
}
export type CallerFunctions = typeof functions
serveCalls(functions)

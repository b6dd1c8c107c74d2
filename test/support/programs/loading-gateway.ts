/**
 * A gateway that sends requests to the ports in the tag `http` of the member `web`, each port in its
 * turn, and notes which events it hears about members.
 */
import { Agent, get } from 'node:http'
import { Cluster } from 'folkmoot'
import { EventRecorder } from '../event-recorder.ts'
import { LOAD_TOLERANT } from '../local.ts'
import { serveCalls } from '../processes/child-process.ts'
import type { EventRecord } from '../simulated/event-rule.ts'

const PER_SECOND = 500
/** On a machine that cannot keep up, the rate falls, and requests do not time out in a queue. */
const MAX_IN_FLIGHT = 16

/** What has come of the requests, and the events since they began. */
export interface LoadReport {
  sent: number
  seconds: number
  lost: string[]
  /** Number of processes that have answered. */
  answeredBy: number
  events: string[]
}

const cluster = await Cluster.create({
  ...LOAD_TOLERANT,
  nodeName: 'gateway',
  bind: 'eth0',
  trustedNetwork: true,
})
const records: EventRecord[] = []
const recorder = new EventRecorder(cluster, { process: 'gateway', add: (record) => records.push(record) })
const connections = new Agent({ keepAlive: false })
const open = new Set<Promise<void>>()
const lost: string[] = []
const answeredBy = new Set<string>()
const events: string[] = []
let sent = 0
let startedAt = 0
let timer: NodeJS.Timeout | undefined
let eventTimer: NodeJS.Timeout | undefined

for (const type of ['member-leave', 'member-failed', 'member-join'] as const)
  cluster.on(type, ({ members }) => events.push(...members.map(({ name }) => `${type} ${name}`)))
cluster.on('name-conflict', ({ name }) => events.push(`name-conflict ${name}`))

function send(): void {
  sent += 1
  const { address = '', tags } = cluster.member('web') ?? {}
  const ports = tags?.http.split(',') ?? []
  const port = ports[sent % ports.length]
  const answered = new Promise<void>((resolve) => {
    const request = get({ host: address, port, agent: connections, timeout: 20_000 }, (response) => {
      response.setEncoding('utf8').on('data', (text: string) => answeredBy.add(text))
      response.once('close', resolve)
    })
    request.once('timeout', () => request.destroy(new Error('no answer')))
    request.once('error', (error) => {
      lost.push(`port ${port}: ${error.message}`)
      resolve()
    })
  })
  open.add(answered)
  void answered.then(() => open.delete(answered))
}

const functions = {
  /** Waits for the service, and then sends requests and events until `stop`. */
  async load(eventsPerSecond: number): Promise<void> {
    await cluster.waitFor({ ready: true, name: 'web' }, 1)
    events.length = 0
    eventTimer = setInterval(() => void recorder.send('load'), 1_000 / eventsPerSecond)
    startedAt = performance.now()
    const sendDue = () => {
      const due = ((performance.now() - startedAt) * PER_SECOND) / 1_000
      for (let i = 0; i < 10 && sent < due && open.size < MAX_IN_FLIGHT; i++) send()
    }
    // Where this process stood still, it hears first which ports are left.
    timer = setInterval(() => setImmediate(sendDue), 2)
  },

  async stop(): Promise<LoadReport> {
    clearInterval(timer)
    clearInterval(eventTimer)
    await new Promise((resolve) => setImmediate(resolve))
    await Promise.all(open)
    return functions.report()
  },

  history: async () => (await cluster.history('web')).map((entry) => JSON.stringify(entry)).join('\n'),
  records: () => records,
  report: (): LoadReport => ({
    sent,
    seconds: (performance.now() - startedAt) / 1_000,
    lost,
    answeredBy: answeredBy.size,
    events,
  }),
}

export type GatewayFunctions = typeof functions

serveCalls(functions)

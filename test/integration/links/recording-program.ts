/** Runs the application of the simulator's link rules in a real process, and appends its history to a file. */
import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { type Application, applicationOn, TOPICS } from '../../simulator/links/application.ts'
import type { Entry, Fact } from '../../simulator/links/history.ts'
import { serveCalls } from '../../support/processes/child-process.ts'
import { type JobLog, JobTraffic } from './job-traffic.ts'

const [specifier, historyFile] = process.argv.slice(2)
const library: { Cluster: typeof Cluster } = await import(specifier)
/** Appends are atomic, so the file has the order of all processes, and a kill loses nothing. */
const file = openSync(historyFile, 'a')
const SIZES = [0, 0, 600, 0, 40_000]
const SEND_INTERVAL_MS = 60
const EVENT_INTERVAL_MS = 100

export interface EventLog {
  /** The number of user events that were accepted. */
  sent: number
  /** The numbers of the events of each process. */
  received: Record<string, number[]>
  /** The sum of the counts in `events-lost` and `lagged`. */
  reported: number
  /** When it began to drain. */
  endedAt: number
}

const events: EventLog = { sent: 0, received: {}, reported: 0, endedAt: Number.POSITIVE_INFINITY }
let sendingEvents: Promise<void> | undefined
let jobs: JobTraffic | undefined
let self: string
let cluster: Cluster
let application: Application
let traffic: NodeJS.Timeout | undefined
let turn = 0

function send(): void {
  turn += 1
  const [topic, bytes] = [TOPICS[turn % TOPICS.length], SIZES[turn % SIZES.length]]
  const members = cluster.members()
  void application.publish(topic, { bytes })
  void application.request(members[turn % members.length].name, topic, {
    bytes,
    handlerMs: turn % 4 === 0 ? 50 : 0,
  })
}

const functions = {
  /** Returns the address of the member as `ip:port`. */
  async start(id: string, options: ClusterOptions): Promise<string> {
    cluster = await library.Cluster.create(options)
    self = id
    const write = (fact: Fact) => {
      const entry: Entry = { ...fact, process: id, at: Date.now() }
      writeSync(file, `${JSON.stringify(entry)}\n`)
    }
    // `resync` reports all that a process has missed until it has joined, as while it waits for a share.
    const joined = new Promise<void>((resolve) => {
      if (cluster.connection !== 'joining') resolve()
      cluster.on('resync', () => cluster.connection === 'joined' && resolve())
    })
    application = applicationOn(cluster, id, (fact) => {
      if (fact.type === 'subscribed') void joined.then(() => write(fact))
      else write(fact)
    })
    cluster.on('user-event', ({ name, payload }) => {
      events.received[name] ??= []
      events.received[name].push(Number(Buffer.from(payload).toString()))
    })
    const onLoss = ({ count }: { count: number }) => (events.reported += count)
    cluster.on('events-lost', onLoss).on('lagged', onLoss)
    await cluster.waitForJoin()
    traffic = setInterval(send, SEND_INTERVAL_MS)
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  async rotateKey(key: string): Promise<void> {
    await cluster.keys.rotate(key, { grace: 100 })
  },

  sendEvents(): void {
    sendingEvents = (async () => {
      for (; traffic !== undefined; await sleep(EVENT_INTERVAL_MS)) {
        await cluster.userEvent(self, String(events.sent + 1))
        events.sent += 1
      }
    })()
  },

  eventLog: () => events,

  sendJobs(): void {
    jobs = new JobTraffic(cluster, self)
  },

  stopJobs: async (): Promise<void> => jobs?.stop(),

  jobLog: (): JobLog => jobs?.log ?? { calls: [], started: [] },

  async drain(): Promise<EventLog> {
    functions.stopTraffic()
    await sendingEvents
    events.endedAt = Date.now()
    application.record({ type: 'drain' })
    // A process that drains is promised no further messages.
    for (const topic of TOPICS) application.record({ type: 'unsubscribed', topic })
    await cluster.drain()
    await cluster.shutdown()
    return events
  },

  stopTraffic(): void {
    clearInterval(traffic)
    traffic = undefined
  },
}

export type RecordingFunctions = typeof functions

serveCalls(functions)

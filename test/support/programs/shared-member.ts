/**
 * A process that shares a member with others: `SharingProcess` (sharing-process.ts) starts it and
 * calls its functions.
 */
import { existsSync, readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type { Cluster, ClusterOptions, Connection, Drained, QueryEvent } from 'folkmoot'
import { EventRecorder } from '../event-recorder.ts'
import { eventually } from '../eventually.ts'
import { serveCalls } from '../processes/child-process.ts'
import type { EventRecord } from '../simulated/event-rule.ts'

const TYPES = [
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'user-event',
  'query',
  'restarted',
  'lagged',
  'events-lost',
  'name-conflict',
  'connection',
  'handler-failed',
] as const

let cluster: Cluster | undefined
let answer = ''
const heard: string[] = []
/** The names in all `member-join` events. */
const joined = new Set<string>()
const log: string[] = []
const queries: QueryEvent[] = []
const records: EventRecord[] = []
let recorder: EventRecorder | undefined
let sender: NodeJS.Timeout | undefined
const sent: Promise<boolean>[] = []

export interface Environment {
  /** The path of the entry module of another build. */
  entry?: string
  /** Takes the branches for Windows. The names of pipes become socket files in this directory. */
  pipesIn?: string
}

/** Blocks the main thread, without using a CPU, until this file exists. */
function blockUntil(file: string): void {
  while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
}

let threads = 0
process.on('worker', (worker) => {
  threads += 1
  worker.once('exit', () => {
    threads -= 1
  })
})

function own(): Cluster {
  if (cluster === undefined) throw new Error('there is no member here')
  return cluster
}

const functions = {
  async start(options: ClusterOptions, { entry, pipesIn }: Environment = {}): Promise<void> {
    if (pipesIn !== undefined) {
      process.chdir(pipesIn)
      Object.defineProperty(process, 'platform', { value: 'win32' })
    }
    const specifier = entry === undefined ? 'folkmoot' : pathToFileURL(entry).href
    const { Cluster }: typeof import('folkmoot') = await import(specifier)
    const keep = (text: string) => void log.push(text)
    cluster = await Cluster.create({
      ...options,
      logger: { debug: keep, info: keep, warn: keep, error: keep },
    })
    recorder = new EventRecorder(cluster, {
      process: `process-${process.pid}`,
      add: (one) => records.push(one),
    })
    cluster.on('query', (query) => void queries.push(query))
    cluster.on('fatal', (error) => heard.push(`fatal ${error.message}`))
    for (const type of TYPES)
      cluster.on(type, (event: object) => {
        const names =
          'members' in event && Array.isArray(event.members) ? event.members.map(({ name }) => name) : []
        const name = 'name' in event ? event.name : 'connection' in event ? event.connection : names.join()
        heard.push(`${type} ${name}`)
        if (type === 'member-join') for (const one of names) joined.add(one)
        if (answer !== '' && 'respond' in event && typeof event.respond === 'function')
          event.respond(answer).catch((error: unknown) => heard.push(`unanswered ${error}`))
      })
  },

  /** The events so far, as type and name. */
  heard: () => heard,
  log: () => log,
  /** An attached process has no worker thread. */
  runsMember: () => threads > 0,
  /**
   * Forgets the events so far, once the cluster's `count` members have had their `member-join`. A seed
   * answers a join before it lists the new member, and lists it before the event.
   */
  async forget(count: number): Promise<void> {
    await eventually(`a join event for each of ${count} members`, () => joined.size === count)
    heard.splice(0)
  },
  answerWith(text: string): void {
    answer = text
  },

  /** Takes the records for `EventRule` since the last call. */
  records: () => records.splice(0),
  /** Sends a burst of recorded events every `interval` ms, at most `bursts` times. */
  startSending(interval: number, burst: number, bursts: number): void {
    let left = bursts
    functions.send(burst)
    sender = setInterval(() => functions.send(left-- > 0 ? burst : 0), interval)
  },
  /** Kills the host process as soon as it has accepted the first half of the events. */
  async sendAndKill(count: number, pid: number): Promise<void> {
    functions.send(count)
    await sent.at(-count / 2)
    process.kill(pid, 'SIGKILL')
  },
  send(count: number): void {
    for (let i = 0; i < count; i++) if (recorder !== undefined) sent.push(recorder.send('recorded'))
  },
  /** Resolves with the number of recorded events that were accepted. */
  async stopSending(): Promise<number> {
    clearInterval(sender)
    return (await Promise.all(sent)).filter(Boolean).length
  },
  /** Responds to the latest query. */
  respond: (text: string) => queries[queries.length - 1].respond(text),
  metrics: async () => (await own().metrics()).length,

  members: () =>
    own()
      .members()
      .map(({ name, status }) => `${name} ${status}`),
  tags: (name: string) => own().member(name)?.tags,
  address: () => `${own().localMember().address}:${own().localMember().port}`,
  incarnationOf: (name: string) => own().member(name)?.incarnation ?? 0,
  connection: (): Connection => own().connection,
  async userEvent(name: string, payload = ''): Promise<number> {
    return (await own().userEvent(name, payload)).lamportTime
  },
  async query(name: string, timeout = 2_000): Promise<string[]> {
    const { answers } = await own().query(name, '', { timeout }).finished
    return answers.map(({ from, payload }) => `${from} ${Buffer.from(payload)}`)
  },
  setTags: (tags: Record<string, string>) => own().setTags(tags),
  keys: async () => ({ ...(await own().keys.list()).keys }),
  rotate: async (key: string) => {
    await own().keys.install(key)
    await own().keys.use(key)
  },
  /** The changes of a member, for messages of tests. */
  history: async (name: string) => (await own().history(name)).map((entry) => JSON.stringify(entry)),
  ping: async (name: string) => (await own().ping(name)).rtt,
  join: async (seed: string) => (await own().join([seed])).reached,
  /** `platform`: the operating system that `serveAgent()` is to assume. */
  async serveAgent(address: string, platform = process.platform): Promise<void> {
    const { serveAgent } = await import('folkmoot/agent')
    Object.defineProperty(process, 'platform', { value: platform })
    await serveAgent(own(), { address })
  },
  leave: () => own().leave(),
  drain: (): Promise<Drained> => own().drain(),
  shutdown: () => own().shutdown(),
  /** Responds first, and then blocks. The event after the block is written before anything is read. */
  blockUntil(file: string, sendsEvent = false): void {
    setImmediate(() => {
      blockUntil(file)
      if (sendsEvent) functions.send(1)
    })
  },
  /** Blocks as soon as this process has a claim in the directory. */
  blockWithClaim(directory: string, file: string): void {
    const timer = setInterval(() => {
      if (!readdirSync(directory).some((name) => name.endsWith(`-${process.pid}.claim`))) return
      clearInterval(timer)
      blockUntil(file)
    }, 1)
  },
}

export type SharingFunctions = typeof functions

serveCalls(functions)

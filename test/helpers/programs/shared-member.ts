/**
 * A process that shares a member with others: `SharingProcess` (sharing-process.ts) starts it and
 * calls its functions.
 */
import { Cluster, type ClusterOptions, type Connection, type Drained } from 'folkmoot'
import { serveCalls } from '../../../harness/processes/child-process.ts'

const TYPES = [
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'user-event',
  'query',
  'restarted',
  'lagged',
  'connection',
  'handler-failed',
] as const

let cluster: Cluster | undefined
let answer = ''
const heard: string[] = []
const log: string[] = []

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
  async start(options: ClusterOptions): Promise<void> {
    const keep = (text: string) => void log.push(text)
    cluster = await Cluster.create({
      ...options,
      logger: { debug: keep, info: keep, warn: keep, error: keep },
    })
    cluster.on('fatal', (error) => heard.push(`fatal ${error.message}`))
    for (const type of TYPES)
      cluster.on(type, (event: object) => {
        const names =
          'members' in event && Array.isArray(event.members) ? event.members.map(({ name }) => name) : []
        const name = 'name' in event ? event.name : 'connection' in event ? event.connection : names.join()
        heard.push(`${type} ${name}`)
        if (answer !== '' && 'respond' in event && typeof event.respond === 'function')
          event.respond(answer).catch((error: unknown) => heard.push(`unanswered ${error}`))
      })
  },

  /** The events so far, as type and name. */
  heard: () => heard,
  log: () => log,
  /** An attached process has no worker thread. */
  runsMember: () => threads > 0,
  forget: () => void heard.splice(0),
  answerWith(text: string): void {
    answer = text
  },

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
  async query(name: string): Promise<string[]> {
    const { answers } = await own().query(name, '', { timeout: 2_000 }).finished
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
  /** Keeps the main thread busy. */
  block(duration: number): void {
    for (const end = performance.now() + duration; performance.now() < end; );
  },
}

export type SharingFunctions = typeof functions

serveCalls(functions)

/** A holder of stored objects. Its parent makes and records all calls through it, and outlives it. */
import { Cluster, type ClusterOptions } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { addressOf } from '../../support/local.ts'
import { LOG } from '../../support/objects/linearizability.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const ALARM_DELAY_MS = 1_000
const STREAM = { parts: 3, pauseMs: 100 }

/** An error loses its own properties on the way to the parent, so they travel as a result. */
export type Reply<Value> = { value: Value } | { failure: object }

interface Tasks {
  pending: number[]
  done: number[]
  dueAt: number | null
}

function openKinds(cluster: Cluster, url: string) {
  const { storage } = postgres(new pg.Pool({ connectionString: url }).on('error', () => undefined))
  const initial: Tasks = { pending: [], done: [], dueAt: null }
  return {
    logs: objects(cluster, 'logs', { storage, idleTimeout: 2_000, ...LOG }),
    tasks: objects(cluster, 'tasks', {
      storage,
      initial,
      methods: {
        plan(tasks, id: number) {
          tasks.pending.push(id)
          tasks.dueAt ??= Date.now() + ALARM_DELAY_MS
        },
      },
      alarmAt: ({ dueAt }) => dueAt,
      alarm(tasks) {
        tasks.done.push(...tasks.pending.splice(0))
        tasks.dueAt = null
      },
    }),
  }
}

function replyOf<Value>(call: Promise<Value>): Promise<Reply<Value>> {
  return call.then(
    (value) => ({ value }),
    ({ message, data, mayHaveRun, cause }) => ({
      failure: { message, data, mayHaveRun, cause: { code: cause?.code } },
    }),
  )
}

let cluster: Cluster
let kinds: ReturnType<typeof openKinds>
const errors: string[] = []
const streams = new Map<number, AsyncIterator<number[]>>()

const functions = {
  /** Returns the address of the member. */
  async start(options: ClusterOptions, url: string): Promise<string> {
    const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => errors.push(line) }
    cluster = await Cluster.create({ ...options, logger })
    kinds = openKinds(cluster, url)
    return addressOf(cluster)
  },

  call: (key: string, method: 'write' | 'read' | 'fail' | 'forget', id: number) =>
    replyOf(kinds.logs.get(key)[method](id)),

  plan: (key: string, id: number) => replyOf(kinds.tasks.get(key).plan(id)),

  /** The first call with an ID opens that stream. After its end, the part is undefined. */
  async nextPart(key: string, id: number): Promise<Reply<number[] | undefined>> {
    const parts = streams.get(id) ?? kinds.logs.stream(key).tail(STREAM.parts, STREAM.pauseMs)
    streams.delete(id)
    const reply = await replyOf(parts.next().then(({ value }) => value))
    if ('value' in reply && reply.value !== undefined) streams.set(id, parts)
    return reply
  },

  /** The number of holders that it lists, for each kind. */
  async holders(): Promise<number[]> {
    const metric = (await cluster.metrics()).find(({ name }) => name === 'folkmoot.objects.holders')
    return metric?.type === 'gauge' ? metric.values.map(({ value }) => value) : [0]
  },

  errors: () => errors.splice(0),

  async drain(): Promise<string> {
    const { how, error } = await cluster.drain()
    await cluster.shutdown()
    return error === undefined ? how : `${error}`
  },
}

export type HolderFunctions = typeof functions

serveCalls(functions)

/** A process of the presence benchmark, on Folkmoot or on Redis. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import type { Presence } from 'folkmoot/presence'
import { createClient } from 'redis'
import { Fifo } from '../../src/util/fifo.ts'
import { PackedCluster, packed } from '../../test/support/measured/packed.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { heldBytes, mainThreadTime } from '../../test/support/processes/process-cost.ts'

export type SystemName = 'Folkmoot' | 'Redis'

interface User {
  user: string
  status: string
  /** Only in the entries whose delay is measured. */
  at?: number
}

interface Store {
  add(room: string, user: User): { remove(): void }
  get(room: string): unknown
  /** Resolves when the earlier changes have left this process. */
  flush(): unknown
}

const HOST = '127.0.0.1'
const ROOMS = 1_000
const MARKS_PER_SECOND = 10

/** Microseconds on a clock that all processes share. */
const now = (): number => Number(process.hrtime.bigint() / 1_000n)
const held = (): number => heldBytes(() => globalThis.gc?.())

let name: string
let cluster: Cluster
let online: Presence<User> | undefined
let store: Store
let next = 0
let changedAt = 0
let longestMs = 0
const handles = new Fifo<{ remove(): void }>()
const delays: [at: number, delay: number][] = []

function onAdded({ at }: User): void {
  if (at !== undefined) delays.push([at, now() - at])
}

function add(at?: number): void {
  const user: User = { user: `${name}-user-${next}`, status: 'online' }
  if (at !== undefined) user.at = at
  handles.push(store.add(`room-${next++ % ROOMS}`, user))
}

async function onFolkmoot(): Promise<Store> {
  const opened = await (await packed('presence')).presence<User>(cluster, 'online')
  online = opened.on('change', ({ added }) => {
    for (const { value } of added) onAdded(value)
    changedAt = performance.now()
  })
  return { add: (room, user) => opened.add(room, user), get: (room) => opened.get(room), flush: () => {} }
}

/** It has no heartbeats and no sweeper, so the entries of a crashed process would stay. */
async function onRedis(port: number): Promise<Store> {
  const client = await createClient({ socket: { host: HOST, port } }).connect()
  const subscriber = await client.duplicate().connect()
  await subscriber.subscribe('changes', (text) => {
    const [, , user] = JSON.parse(text)
    if (user !== undefined) onAdded(user)
  })
  return {
    add(room, user) {
      const field = `${name} ${next}`
      void client.hSet(room, field, JSON.stringify(user))
      void client.publish('changes', JSON.stringify([room, field, user]))
      const remove = () => {
        void client.hDel(room, field)
        void client.publish('changes', JSON.stringify([room, field]))
      }
      return { remove }
    },
    get: async (room) => Object.values(await client.hGetAll(room)).map((text) => JSON.parse(text)),
    flush: () => client.ping(),
  }
}

const functions = {
  /** Returns the port that the next process connects to. */
  async start(system: SystemName, nodeName: string, port: number): Promise<number> {
    name = nodeName
    if (system === 'Redis') return port
    const seeds = port === 0 ? [] : [`${HOST}:${port}`]
    cluster = await PackedCluster.create({ nodeName, bind: `${HOST}:0`, seeds })
    await Promise.all([cluster.waitForJoin(), packed('presence')])
    return cluster.localMember().port
  },

  /** Returns the time in milliseconds. */
  async open(system: SystemName, port: number): Promise<number> {
    const startedAt = performance.now()
    store = await (system === 'Redis' ? onRedis(port) : onFolkmoot())
    return performance.now() - startedAt
  },

  async fill(count: number): Promise<void> {
    for (let i = 1; i <= count; i++) {
      add()
      if (i % 2_000 === 0) await Promise.all([sleep(1), store.flush()])
    }
  },

  /** Adds and removes entries in turn, at even intervals. Returns the delays of the marked entries. */
  async churn(perSecond: number, seconds: number): Promise<typeof delays> {
    const startedAt = performance.now()
    const markEvery = 2 * Math.ceil(perSecond / MARKS_PER_SECOND / 2)
    delays.length = 0
    for (let done = 0; done < perSecond * seconds; await sleep(Math.max(2, 1_000 / perSecond))) {
      const due = Math.min(seconds, (performance.now() - startedAt) / 1_000) * perSecond
      for (; done < due; done++) {
        if (done % 2 === 1) handles.shift()?.remove()
        else add(done % markEvery === 0 ? now() : undefined)
      }
    }
    await Promise.all([store.flush(), sleep(50)])
    return delays
  },

  async read(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await store.get(`room-${i % ROOMS}`)
  },

  /** Records the most CPU time that the main thread spends between two timers. */
  watchBlocks(): void {
    let before = mainThreadTime().cpu
    longestMs = 0
    setInterval(() => {
      const { cpu } = mainThreadTime()
      longestMs = Math.max(longestMs, cpu - before)
      before = cpu
    }, 1)
  },

  longestBlock: () => sleep(5).then(() => longestMs),
  size: () => online?.size ?? 0,
  changedAt: () => performance.timeOrigin + changedAt,
  watchers: async () => (await cluster.stats()).gossip.watched,
  held,
}

export type PresenceBenchFunctions = typeof functions

serveCalls(functions)

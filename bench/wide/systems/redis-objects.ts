/** How a program without Folkmoot keeps objects in Redis: as JSON, or with V8's serializer if they have Dates. */
import { setTimeout as sleep } from 'node:timers/promises'
import { deserialize, serialize } from 'node:v8'
import { RESP_TYPES } from 'redis'
import type { redisClient } from '../../messaging/clients/redis.ts'
import type { Row } from '../rows.ts'
import { hasDates, payloadOf, type Value } from '../values.ts'
import { keysOf, WatchedKeys } from './plumbing.ts'
import type { Operation } from './system.ts'

type Client = Awaited<ReturnType<typeof redisClient>>

const LOCK = { condition: 'NX', expiration: { type: 'PX', value: 10_000 } } as const
const ALARM_POLL_MS = 10

interface State {
  key: string
  count: number
  value?: Value
  dueAt?: number
}

/** The objects of one row. */
class States {
  readonly #client: Client
  readonly #topic: string
  readonly #encode: (state: State) => Buffer | string
  readonly #get: (name: string) => Promise<Buffer | string | null>

  constructor(client: Client, row: Row) {
    this.#client = client
    this.#topic = row.topic
    this.#encode = hasDates(row) ? serialize : JSON.stringify
    const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer })
    this.#get = hasDates(row) ? (name) => binary.get(name) : (name) => client.get(name)
  }

  async load(key: string): Promise<State> {
    const saved = await this.#get(`${this.#topic} ${key}`)
    if (saved === null) return { key, count: 0 }
    return typeof saved === 'string' ? JSON.parse(saved) : deserialize(saved)
  }

  /** With `isWatched`, it also publishes the state. */
  save(state: State, isWatched = false): Promise<unknown>[] {
    const encoded = this.#encode(state)
    const saved = this.#client.set(`${this.#topic} ${state.key}`, encoded)
    return isWatched ? [saved, this.#client.publish(this.#topic, encoded)] : [saved]
  }

  delete(key: string): Promise<unknown> {
    return this.#client.del(`${this.#topic} ${key}`)
  }

  /** Locks and loads in one round trip, and writes and unlocks in another. Calls rarely share a key, and none waits for a lock. */
  async change(key: string, write: (state: State) => Promise<unknown>[]): Promise<void> {
    const lock = `lock ${this.#topic} ${key}`
    const [, state] = await Promise.all([this.#client.set(lock, 'token', LOCK), this.load(key)])
    await Promise.all([...write(state), this.#client.del(lock)])
  }
}

/** A sorted set has the times. An alarm runs under the lock of its state, which it then deletes. */
export async function pollAlarms(client: Client, row: Row, onAlarm: (value: unknown) => void): Promise<void> {
  const states = new States(client, row)
  const ring = ({ key, value }: State) => {
    onAlarm(value)
    return [states.delete(key), client.zRem(row.topic, key)]
  }
  for (;;) {
    const due = await client.zRangeByScore(row.topic, 0, Date.now())
    await (due.length > 0 ? Promise.all(due.map((key) => states.change(key, ring))) : sleep(ALARM_POLL_MS))
  }
}

export async function objectOperation(client: Client, subscriber: Client, row: Row): Promise<Operation> {
  const { topic, via } = row
  const states = new States(client, row)
  if (via === 'alarm')
    return (value, i) =>
      void states.change(`alarm ${i}`, (state) => {
        state.value = value
        state.dueAt = Date.now()
        return [...states.save(state), client.zAdd(topic, { score: state.dueAt, value: state.key })]
      })
  const [keys, value] = [keysOf(row), payloadOf(row)]
  await Promise.all(keys.flatMap((key) => states.save({ key, count: 0, value })))
  if (via === 'read' || via === 'list') return (_, i) => states.load(keys[i % keys.length])
  const increment = (state: State) => {
    state.count += 1
    return states.save(state, via === 'watch')
  }
  if (via !== 'watch') return (_, i) => states.change(keys[i % keys.length], increment)
  const watched = new WatchedKeys()
  await subscriber.subscribe(topic, (state) => watched.onSeen(JSON.parse(state).key))
  return () => watched.change((key) => states.change(key, increment))
}

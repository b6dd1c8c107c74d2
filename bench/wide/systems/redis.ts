/** node-redis over TLS. */
import { setTimeout as sleep } from 'node:timers/promises'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { PendingRequests, whenReady } from '../../messaging/clients/client.ts'
import { bodyOf, frameOf, idOf, redisClient } from '../../messaging/clients/redis.ts'
import type { Row } from '../rows.ts'
import { codecOf, handlerOf, PRESENCE, topicOf, topicsOf, type Value } from '../values.ts'
import { callerOf, keyOf, responderOf, WatchedKeys } from './plumbing.ts'
import type { Open } from './system.ts'

const LOCK = { condition: 'NX', expiration: { type: 'PX', value: 10_000 } } as const

const ALARM_POLL_MS = 10

export const open: Open = async ({ layout, brokerPort }) => {
  const publisher = await redisClient(HOST, brokerPort, 'TLS')
  const subscriber = publisher.duplicate()
  await Promise.all([publisher.connect(), subscriber.connect()])
  if (layout === 'socket.io') {
    const { createAdapter } = await import('@socket.io/redis-adapter')
    const { socketIo } = await import('./socket-io.ts')
    return socketIo(createAdapter(publisher, subscriber))
  }
  const pending = new PendingRequests()

  /** The caller locks and loads in one round trip, and saves and unlocks in another. No two calls share a key. */
  async function change({ topic, via }: Row, key: string, value: Value, token: number): Promise<void> {
    const [name, lock] = [`${topic} ${key}`, `lock ${key}`]
    const [, saved] = await Promise.all([publisher.set(lock, String(token), LOCK), publisher.get(name)])
    const object = saved === null ? { changes: 0, key, value } : JSON.parse(saved)
    object.changes += 1
    const text = JSON.stringify(object)
    await Promise.all([
      publisher.set(name, text),
      publisher.del(lock),
      via === 'watch' && publisher.publish(topic, text),
    ])
  }

  /** A sorted set has the times. An alarm is removed after it has run. */
  async function pollAlarms({ topic }: Row, onAlarm: (value: unknown) => void): Promise<void> {
    for (;;) {
      const due = await publisher.zRangeByScore(topic, 0, Date.now())
      for (const alarm of due) onAlarm(JSON.parse(alarm).value)
      await (due.length > 0 ? publisher.zRem(topic, due) : sleep(ALARM_POLL_MS))
    }
  }

  return {
    async serve(row) {
      // The topic of a watch carries its changes.
      if (row.via === 'watch') return
      const respond = await responderOf(row)
      const onRequest = (frame: Buffer) =>
        whenReady(
          respond(bodyOf(frame), () => ({})),
          (body) => publisher.publish(`${row.topic}.inbox`, frameOf(0, idOf(frame), body)),
        )
      await subscriber.subscribe(row.topic, onRequest, true)
    },

    async caller(row) {
      if (row.via === 'objects' || row.via === 'method') return (value, i) => change(row, keyOf(i), value, i)
      if (row.via === 'watch') {
        const watched = new WatchedKeys()
        await subscriber.subscribe(row.topic, (object) => watched.onSeen(JSON.parse(object).key))
        return (value, i) => watched.change((key) => change(row, key, value, i))
      }
      if (row.via === 'churn')
        return async (_, i) => {
          await subscriber.subscribe(`${row.topic}.${i}`, () => undefined)
          void subscriber.unsubscribe(`${row.topic}.${i}`)
        }
      await subscriber.subscribe(
        `${row.topic}.inbox`,
        (frame) => pending.resolve(idOf(frame), bodyOf(frame)),
        true,
      )
      return callerOf(row, (payload) =>
        pending.add((id) => publisher.publish(row.topic, frameOf(0, id, payload))),
      )
    },

    async listen(row, onMessage) {
      const { decode } = await codecOf(row)
      const handler = handlerOf(row, (payload: Buffer, _channel: Buffer) => onMessage(decode(payload)))
      if (row.via === 'alarm') return void pollAlarms(row, onMessage)
      if (row.via !== 'presence') return subscriber.subscribe(topicsOf(row), handler, true)
      return subscriber.subscribe(row.topic, (change) => {
        const { value } = JSON.parse(change)
        if (value !== undefined) onMessage(value)
      })
    },

    async publisher(row) {
      const { encode } = await codecOf(row)
      if (row.via === 'alarm')
        return (value, i) =>
          void publisher.zAdd(row.topic, { score: Date.now(), value: JSON.stringify({ i, value }) })
      if (row.via !== 'presence') return (value, i) => void publisher.publish(topicOf(row, i), encode(value))
      // A hash for each room, and a message for each change. It has no heartbeats and no sweeper.
      return (value, i) => {
        const [key, id] = [`room ${i % PRESENCE.rooms}`, String(i % PRESENCE.entries)]
        if (i >= PRESENCE.entries) {
          void publisher.hDel(key, id)
          void publisher.publish(row.topic, JSON.stringify({ key, id }))
        }
        void publisher.hSet(key, id, encode(value))
        void publisher.publish(row.topic, JSON.stringify({ key, id, value }))
      }
    },
  }
}

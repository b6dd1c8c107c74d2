/** node-redis over TLS. */
import { HOST } from '../../../test/support/processes/brokers.ts'
import { PendingRequests, whenReady } from '../../messaging/clients/client.ts'
import { bodyOf, frameOf, idOf, redisClient } from '../../messaging/clients/redis.ts'
import { hasMethods, isLibrary, type Row } from '../rows.ts'
import { codecOf, handlerOf, PRESENCE, topicOf, topicsOf } from '../values.ts'
import { callerOf, responderOf } from './plumbing.ts'
import { objectOperation, pollAlarms } from './redis-objects.ts'
import type { Open } from './system.ts'

const hasObjects = (row: Row): boolean => row.via === 'objects' || hasMethods(row)

export const open: Open = async ({ layout, index, brokerPort }) => {
  if (isLibrary({ layout })) return (await import('./libraries.ts')).onRedis(brokerPort, layout, index)
  const publisher = await redisClient(HOST, brokerPort, 'TLS')
  const subscriber = publisher.duplicate()
  await Promise.all([publisher.connect(), subscriber.connect()])
  if (layout === 'socket.io') {
    const { createAdapter } = await import('@socket.io/redis-adapter')
    const { socketIo } = await import('./socket-io.ts')
    return socketIo(createAdapter(publisher, subscriber))
  }
  const pending = new PendingRequests()

  return {
    async serve(row) {
      // The caller of an object runs its code itself.
      if (hasObjects(row)) return
      const respond = await responderOf(row)
      const onRequest = (frame: Buffer) =>
        whenReady(
          respond(bodyOf(frame), () => ({})),
          (body) => publisher.publish(`${row.topic}.inbox`, frameOf(0, idOf(frame), body)),
        )
      await subscriber.subscribe(row.topic, onRequest, true)
    },

    async caller(row) {
      if (hasObjects(row)) return objectOperation(publisher, subscriber, row)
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
      if (row.via === 'alarm') return void pollAlarms(publisher, row, onMessage)
      if (row.via !== 'presence') return subscriber.subscribe(topicsOf(row), handler, true)
      return subscriber.subscribe(row.topic, (change) => {
        const { value } = JSON.parse(change)
        if (value !== undefined) onMessage(value)
      })
    },

    async publisher(row) {
      const { encode } = await codecOf(row)
      if (row.via === 'alarm') return objectOperation(publisher, subscriber, row)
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

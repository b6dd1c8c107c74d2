/** nats.js over TLS. */
import { type Msg, type MsgHdrs, headers as newHeaders } from '@nats-io/transport-node'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { TIMEOUT_MS, whenReady } from '../../messaging/clients/client.ts'
import { connectNats } from '../../messaging/clients/nats.ts'
import { codecOf, HEADERS, handlerOf, topicOf, topicsOf } from '../values.ts'
import { callerOf, type Fields, responderOf } from './plumbing.ts'
import type { Open } from './system.ts'

function headersOf(fields: Fields): MsgHdrs {
  const headers = newHeaders()
  for (const name in fields) headers.set(name, fields[name])
  return headers
}

function fieldsOf({ headers }: Msg): Record<string, unknown> {
  return Object.fromEntries(headers?.keys().map((name) => [name, headers.get(name)]) ?? [])
}

export const open: Open = async ({ index, brokerPort }) => {
  const { connection, request } = await connectNats(`${HOST}:${brokerPort}`, index, 'TLS')
  return {
    async serve(row) {
      const respond = await responderOf(row)
      connection.subscribe(row.topic, {
        ...(row.via === 'any' && { queue: 'workers' }),
        callback: (_, message) =>
          whenReady(
            respond(message.data, () => fieldsOf(message)),
            (body) => message.respond(body),
          ),
      })
      await connection.flush()
    },

    async caller(row) {
      const { encode, decode } = await codecOf(row)
      if (row.via === 'churn')
        return async (_, i) => {
          const subscription = connection.subscribe(`${row.topic}.${i}`, { callback: () => undefined })
          await connection.flush()
          subscription.unsubscribe()
        }
      if (row.via === 'query') {
        const options = { strategy: 'count', maxMessages: row.processes - 1, maxWait: TIMEOUT_MS } as const
        return async (value) => {
          for await (const { data } of await connection.requestMany(row.topic, encode(value), options))
            decode(data)
        }
      }
      return callerOf(row, (payload, fields) => request(row.topic, payload, fields && headersOf(fields)))
    },

    async listen(row, onMessage) {
      const { decode } = await codecOf(row)
      const callback: (error: unknown, message: Msg) => void = handlerOf(
        row,
        (_: unknown, { data, headers }: Msg) => {
          headers?.get('tenant')
          onMessage(decode(data))
        },
      )
      const iterate = async () => {
        for await (const { data } of connection.subscribe(row.topic)) onMessage(decode(data))
      }
      if (row.via === 'iterator') void iterate()
      else if (row.via === 'subject') connection.subscribe(`${row.topic}.>`, { callback })
      else for (const topic of topicsOf(row)) connection.subscribe(topic, { callback })
      await connection.flush()
    },

    async publisher(row) {
      const { encode } = await codecOf(row)
      if (row.via === 'subject')
        return (value, i) => connection.publish(`${row.topic}.eu.${i % 100}`, encode(value))
      if (row.hasHeaders)
        return (value) => connection.publish(row.topic, encode(value), { headers: headersOf(HEADERS) })
      return (value, i) => connection.publish(topicOf(row, i), encode(value))
    },
  }
}

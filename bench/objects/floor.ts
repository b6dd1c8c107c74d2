/** The floor of a lone stored call: one `UPDATE` in another process, behind a bare socket with the cipher of links. */
import { createServer } from 'node:net'
import type { Pool } from 'pg'
import { HOST } from '../../test/support/processes/brokers.ts'
import { listen } from '../messaging/clients/client.ts'
import { Channel, dial, withOnread } from '../wide/systems/floor.ts'
import { change } from './statements.ts'

/** Returns its port. */
export function serveUpdates(pool: Pool): Promise<number> {
  const server = createServer({ pauseOnConnect: true, noDelay: true }, (accepted) => {
    new Channel(
      (onread) => withOnread(accepted, onread),
      (id, key, channel) => change(pool, 'one UPDATE', key.toString()).then(() => channel.send(id, '', true)),
    )
  })
  return listen(server, HOST)
}

/** Returns a function that calls these servers in turn. Only one call may be in flight. */
export async function callerOfUpdates(ports: readonly number[]): Promise<(key: string) => Promise<void>> {
  let onResponse = (): void => undefined
  let calls = 0
  const channels = await Promise.all(ports.map((port) => dial(port, () => onResponse())))
  return (key) =>
    new Promise((resolve) => {
      onResponse = resolve
      channels[calls++ % channels.length].send(0, key, true)
    })
}

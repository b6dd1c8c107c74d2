/** Stands in for your load balancer: round-robin over TCP, without the instances that refuse a connection. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

/** @param {{ host: string, port: number }[]} targets */
export function createBalancer(targets) {
  let turn = 0
  return createServer({ noDelay: true }, async (client) => {
    client.on('error', () => client.destroy())
    const first = turn++
    for (let i = 0; i < targets.length; i++) {
      const instance = connect({ ...targets[(first + i) % targets.length], noDelay: true })
      try {
        await once(instance, 'connect')
        return pipeline(client, instance, client, () => instance.destroy())
      } catch {
        // The next instance gets the connection.
      }
    }
    client.destroy()
  })
}

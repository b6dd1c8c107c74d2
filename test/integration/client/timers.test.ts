/** The timers of a client. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { Hold } from '../../../src/client/hold.ts'

test('reads what has arrived before a time limit counts, after a program was busy', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  const accepted: Promise<Socket[]> = once(server, 'connection')
  const client = connect({ host: '127.0.0.1', port: typeof address === 'object' ? (address?.port ?? 0) : 0 })
  const [[peer]] = await Promise.all([accepted, once(client, 'connect')])
  t.after(() => {
    client.destroy()
    peer.destroy()
    server.close()
  })
  const happened: string[] = []
  client.on('data', () => happened.push('answer'))
  // The timer starts in the same turn as the write, so it cannot expire before it.
  await new Promise(setImmediate)
  const limit = new Promise<void>((resolve) => {
    new Hold().schedule(20, () => {
      happened.push('limit')
      resolve()
    })
  })
  peer.write('x')
  for (const end = performance.now() + 50; performance.now() < end; );
  // The socket is ready, and the time is up. A timer without a reason to wait keeps no
  // process running.
  const keep = setTimeout(() => undefined, 60_000)
  await limit
  clearTimeout(keep)
  assert.deepEqual(happened, ['answer', 'limit'])
})

/** How the option `server` closes the WebSockets of the package `ws`. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type TestContext, test } from 'node:test'
import type { DrainOptions } from 'folkmoot'
import { WebSocket, WebSocketServer } from 'ws'
import { listen, member, portOf } from './local-service.ts'

async function connected(t: TestContext, drain: DrainOptions) {
  const { handle, warnings } = await member(t)
  const server = createServer()
  const webSockets = new WebSocketServer({ server })
  const { close } = handle({ server, drain })
  await listen(server)
  const client = new WebSocket(`ws://127.0.0.1:${portOf(server)}`)
  t.after(() => client.terminate())
  const [[accepted]] = await Promise.all([once(webSockets, 'connection'), once(client, 'open')])
  return { close, warnings, client, accepted }
}

test('completes the closing handshake with the code 1001', async (t) => {
  const { close, warnings, client, accepted } = await connected(t, {})
  const [[ofClient], [ofServer]] = await Promise.all([
    once(client, 'close'),
    once(accepted, 'close'),
    close(),
  ])
  assert.deepEqual([ofClient, ofServer, warnings], [1001, 1001, []])
})

test('sends the code 1001 at the deadline', async (t) => {
  const { close, client } = await connected(t, { until: new Promise(() => undefined), deadline: 1_000 })
  const [[code]] = await Promise.all([once(client, 'close'), close()])
  assert.equal(code, 1001)
})

test('does not wait for a client that ignores the handshake', async (t) => {
  const { close, warnings, client } = await connected(t, {})
  client.pause()
  await close()
  assert.deepEqual(warnings, [])
})

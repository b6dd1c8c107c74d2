import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { folkmootAt } from './in-process.ts'

test('says that the address of an HTTP server is not the RPC port', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const address = server.address()
  assert.ok(typeof address === 'object' && address !== null)
  const { stdout, stderr } = await folkmootAt({ rpc: `127.0.0.1:${address.port}` }, 'members')
  assert.match(stdout + stderr, /client closed\n.*-rpc-addr takes the RPC port/)
})

/** The option `server` of `handleSignals()` in a member that cannot reach its peer, as in a partition. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { handleSignals } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'

test('serves until the drain stops waiting for the peer, and then finishes the open response', async (t) => {
  const warnings: string[] = []
  const ignore = () => undefined
  const warn = (line: string) => /^(drain|handleSignals):/.test(line) && warnings.push(line)
  const logger = { debug: ignore, info: ignore, warn, error: ignore }
  const cluster = await tolerantMember(t, { threads: 'one', leavePropagateDelay: 0, logger })
  const peer = await MemberProcess.start(t, { ...LOAD_TOLERANT, nodeName: 'peer', bind: '127.0.0.1:0' })
  await cluster.join([peer.address])
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const handlers = handleSignals(cluster, { signals: [], server })
  t.after(() => handlers())

  peer.signal('SIGSTOP')
  const closed = handlers.close()
  await eventually('the tag draining', () => 'draining' in cluster.localMember().tags)
  const { port } = server.address() as AddressInfo
  const body = new Promise<IncomingMessage>((resolve, reject) =>
    get({ host: '127.0.0.1', port }, resolve).on('error', reject),
  ).then(text)
  const [, response] = await once(server, 'request')
  await eventually('the server is closing', () => !server.listening)
  response.end(`안녕 ${cluster.state}`)
  assert.equal(await body, '안녕 alive')
  await closed
  assert.deepEqual(warnings, [
    'drain: a member has not confirmed the drain within 5000 ms, and may still send work',
  ])
})

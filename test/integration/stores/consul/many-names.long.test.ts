/** Hundreds of names, and a real Consul with its default limit of 200 connections for each host. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { get } from 'node:http'
import { Socket } from 'node:net'
import { test } from 'node:test'
import { consul } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { assertTermsLast, campaign, hasPassed, namesOf } from '../../../support/servers/lost-server.ts'
import { without } from '../../../support/servers/programs.ts'

/** An extended run uses the default. Beside other tests, the start of 300 terms can take longer than that. */
const TTL_MS = IS_FULL_MATRIX ? 15_000 : 60_000

/** The status of a request on a new connection, or the error. */
function statusOf(url: string): Promise<unknown> {
  return new Promise((resolve) => {
    get(url, { agent: false }, (response) => resolve(response.resume().statusCode)).on('error', resolve)
  })
}

test('two clients of one host compete for 300 names', { skip: without('consul') }, async (t) => {
  const { url } = await ConsulAgent.start(t)
  const cluster = await startMember(t)
  const { logger } = keptLog()
  let [connections, mostConnections] = [0, 0]
  const count = (message: unknown) => {
    const { socket } = Object(message)
    assert.ok(socket instanceof Socket)
    mostConnections = Math.max(mostConnections, ++connections)
    socket.once('close', () => connections--)
  }
  subscribe('net.client.socket', count)
  t.after(() => unsubscribe('net.client.socket', count))

  const names = namesOf(300)
  const first = await campaign(t, consul(cluster, { url, logger }), names, { ttl: TTL_MS })
  await eventually('the first client leads all', () => first.terms.length === names.length)
  const second = await campaign(t, consul(cluster, { url, logger }), names, { ttl: TTL_MS })

  await assertTermsLast(first.terms, hasPassed(IS_FULL_MATRIX ? 45_000 : 3_000))
  await t.test('another program reaches Consul', async () => {
    assert.equal(await statusOf(`${url}/v1/status/leader`), 200)
  })
  await t.test('the second client takes over all names', async () => {
    await first.resign()
    await eventually('it leads all', () => second.terms.length === names.length)
  })
  await t.test('both together stay far below the limit', (inner) => {
    inner.diagnostic(`at most ${mostConnections} connections`)
    assert.ok(mostConnections <= 50, `${mostConnections} connections`)
  })
  await second.resign()
})

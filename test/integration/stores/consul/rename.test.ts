/**
 * A service that gets a new name under the same ID. Debian's Consul accepts that in one operation, so
 * a proxy adds the rule of current versions (`vetServiceTxnOp` in `agent/consul/txn_endpoint.go`).
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { consul } from 'folkmoot/consul'
import { listAt, textAt } from '../../../../src/stores/lead/requests.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { type Scope, without } from '../../../support/servers/programs.ts'
import { startNode } from './start-node.ts'

/** Compares each operation with the catalog as it is before the transaction. Returns the proxy's URL. */
async function refuseRenames(t: Scope, agent: ConsulAgent, node: string): Promise<string> {
  const isRename = (catalog: unknown, operation: unknown) => {
    const [id, name] = ['ID', 'Service'].map((field) => textAt(operation, 'Service', 'Service', field))
    return ![name, ''].includes(textAt(catalog, 'Services', id, 'Service'))
  }
  const proxy = createServer(async (request, response) => {
    const { method = 'GET', url } = request
    const body = await text(request)
    const catalog = await agent.get(`/v1/catalog/node/${node}`)
    if (url === '/v1/txn' && listAt(JSON.parse(body)).some((operation) => isRename(catalog, operation)))
      return response
        .writeHead(409)
        .end(JSON.stringify({ Errors: [{ What: 'the service has another name' }] }))
    const answer = await fetch(`${agent.url}${url}`, { method, body: body || null })
    return response.writeHead(answer.status).end(await answer.text())
  })
  const ip = freshIp()
  await once(proxy.listen(8500, ip), 'listening')
  t.after(() => proxy.close().closeAllConnections())
  return `http://${ip}:8500`
}

test('a service is renamed under the same id, and keeps its health', {
  skip: without('consul'),
}, async (t) => {
  const server = await ConsulAgent.start(t)
  const cluster = await startNode(t, 'web-1')
  await cluster.join([server.ip])
  const url = await refuseRenames(t, server, 'web-1')
  await using node = consul(cluster, { url, coordinates: false, services: [{ id: 'main', name: 'shop' }] })
  await node.setHealth('main', 'critical')

  await node.setServices([{ id: 'main', name: 'store' }])
  assert.deepEqual(await server.get('/v1/catalog/service/shop'), [])
  assert.equal(textAt(await server.get('/v1/catalog/service/store'), 0, 'ServiceID'), 'main')
  assert.equal(textAt(await server.get('/v1/health/checks/store'), 0, 'Status'), 'critical')
})

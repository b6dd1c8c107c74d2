/** A program fills in one `tls` or `user` object for a first store, and then for a second one. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:https'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { etcd } from '../../../../src/stores/etcd/index.ts'
import { createCertificate } from '../../../support/servers/certificates.ts'

const [FIRST, SECOND] = [createCertificate('store'), createCertificate('store')]

/** A server that records the passwords that it gets, and refuses them all. */
async function startServer(t: TestContext, certificate: typeof FIRST) {
  const passwords = new Set<string>()
  const server = createServer(certificate, async (request, response) => {
    passwords.add(JSON.parse(await text(request)).password)
    const message = 'etcdserver: authentication failed, invalid user ID or password'
    response.writeHead(400).end(JSON.stringify({ code: 3, message }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return { url: `https://127.0.0.1:${Object(server.address()).port}`, passwords }
}

test("the first store sends nothing to a server of the second one's authority", async (t) => {
  const { url, passwords } = await startServer(t, SECOND)
  const tls = { ca: FIRST.cert }
  const first = etcd({ url, tls, user: { name: 'shop', password: 'first' } })
  tls.ca = SECOND.cert
  const second = etcd({ url, tls, user: { name: 'shop', password: 'second' } })
  await assert.rejects(async () => first.seeds('shop')(), { name: 'StoreUnavailable' })
  await assert.rejects(async () => second.seeds('shop')(), { name: 'StoreRefused' })
  assert.deepEqual([...passwords], ['second'])
})

test('each server gets only the password of its own store', async (t) => {
  const servers = [await startServer(t, FIRST), await startServer(t, FIRST)]
  const user = { name: 'shop', password: '' }
  const stores = servers.map(({ url }, i) => {
    user.password = `password ${i}`
    return etcd({ url, tls: { ca: FIRST.cert }, user })
  })
  for (const store of stores)
    await assert.rejects(async () => store.seeds('shop')(), { name: 'StoreRefused' })
  assert.deepEqual(
    servers.map(({ passwords }) => [...passwords]),
    [['password 0'], ['password 1']],
  )
})

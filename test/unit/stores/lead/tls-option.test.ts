/** Which certificates a client uses after the application has changed its option `tls`. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type ServerOptions } from 'node:https'
import { type TestContext, test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { StoreRefused, StoreUnavailable } from '../../../../src/errors/stores.ts'
import { ETCD_LIMITS } from '../../../../src/stores/etcd/etcd-client.ts'
import { HttpClient } from '../../../../src/stores/lead/http-client.ts'
import { type Certificates, TlsOption } from '../../../../src/stores/lead/tls-option.ts'
import { createCertificate } from '../../../support/servers/certificates.ts'
import { VirtualTime } from '../virtual-time.ts'

const [OLD_STORE, STORE] = [createCertificate('store'), createCertificate('store')]
const [OLD_SHOP, SHOP, ADMIN] = ['shop', 'shop', 'admin'].map(createCertificate)
const MUTUAL = { requestCert: true, ca: [SHOP.cert, ADMIN.cert] }

/** A real server and its client, whose requests never time out. */
async function setUp(t: TestContext, tls: Certificates, options: ServerOptions = {}, serverName?: string) {
  new VirtualTime(t)
  const seen = { connections: 0 }
  const server = createServer({ ...STORE, ...options }, ({ socket, url }, response) => {
    const isAllowed = options.requestCert !== true || (socket instanceof TLSSocket && socket.authorized)
    response.writeHead(isAllowed ? Number(url?.slice(1)) : 400).end('{}')
  })
  server.on('connection', () => seen.connections++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const urls = [`https://127.0.0.1:${Object(server.address()).port}`]
  const client = new HttpClient({
    rules: { store: 'store', rows: [] },
    urls,
    example: '',
    limits: ETCD_LIMITS,
    tls,
    serverName,
  })
  t.after(() => {
    client.close()
    server.close()
  })
  return { seen, ask: (status = 200) => client.ask({ path: `/${status}`, timeout: 1_000 }) }
}

test('keeps working after the object and its buffers were erased', async (t) => {
  const tls = { ca: STORE.cert, cert: SHOP.cert, key: Buffer.from(SHOP.key) }
  const { ask } = await setUp(t, tls, MUTUAL)
  tls.key.fill(0)
  tls.ca = OLD_STORE.cert
  await ask()
})

test('tries a replaced authority when the handshake fails, and keeps it', async (t) => {
  const tls = { ca: OLD_STORE.cert }
  const { ask, seen } = await setUp(t, tls)
  await assert.rejects(ask(), StoreUnavailable)
  assert.equal(seen.connections, 1, 'an unchanged object is not tried')
  tls.ca = STORE.cert
  await assert.rejects(ask(403), StoreRefused)
  await Promise.all([ask(), ask()])
  tls.ca = ''
  const before = seen.connections
  for (let n = 0; n < 3; n++) await ask()
  assert.equal(seen.connections, before + 1)
})

for (const rejectUnauthorized of [true, false]) {
  const refusal = rejectUnauthorized ? 'ends the connection' : 'responds with 400'

  test(`tries a renewed certificate of the same user if the server ${refusal}`, async (t) => {
    const tls = { ca: STORE.cert, ...OLD_SHOP }
    const { ask } = await setUp(t, tls, { ...MUTUAL, rejectUnauthorized })
    Object.assign(tls, SHOP)
    await ask()
    await ask()
  })

  test(`does not try the certificate of another user if the server ${refusal}`, async (t) => {
    const tls = { ca: STORE.cert, ...OLD_SHOP }
    const { ask, seen } = await setUp(t, tls, { ...MUTUAL, rejectUnauthorized })
    Object.assign(tls, ADMIN)
    await assert.rejects(ask(), rejectUnauthorized ? StoreUnavailable : StoreRefused)
    assert.equal(seen.connections, 1)
  })
}

test('does not turn off the verification', async (t) => {
  const tls = { ca: OLD_STORE.cert }
  const { ask } = await setUp(t, tls)
  Object.assign(tls, { ca: ADMIN.cert, rejectUnauthorized: false })
  await assert.rejects(ask(), { name: 'StoreUnavailable', message: /self.signed/ })
})

test('does not try other certificates because the server is busy', async (t) => {
  const tls = { ca: STORE.cert }
  const { ask, seen } = await setUp(t, tls)
  tls.ca = ADMIN.cert
  await assert.rejects(ask(503), StoreUnavailable)
  assert.equal(seen.connections, 1)
})

test('reports the refusal if the other certificates cannot connect', async (t) => {
  const tls = { ca: STORE.cert }
  const { ask } = await setUp(t, tls)
  tls.ca = ADMIN.cert
  await assert.rejects(ask(403), StoreRefused)
  await ask()
})

test('verifies the given name of the server', async (t) => {
  const { ask } = await setUp(t, () => ({ ca: STORE.cert }), {}, 'another')
  await assert.rejects(ask(), /Host: another/)
})

test('never replaces an authority or a revocation list with none', () => {
  for (const erased of [undefined, null, '', [], Buffer.alloc(0)]) {
    const given = { ca: STORE.cert, crl: 'revoked' }
    const option = new TlsOption(given)
    Object.assign(given, { ca: erased, crl: erased })
    assert.equal(option.renew(option.copy), undefined)
  }
})

test('combines a new authority with the copy of a key that was erased', () => {
  const given = { ca: OLD_STORE.cert, ...SHOP }
  const option = new TlsOption(given)
  Object.assign(given, { ca: STORE.cert, key: 'erased' })
  assert.deepEqual(option.renew(option.copy), { ca: STORE.cert, ...SHOP })
})

test('tries a certificate that was missing at the call', () => {
  const given = {}
  const option = new TlsOption(given)
  Object.assign(given, SHOP)
  assert.deepEqual(option.renew(option.copy), SHOP)
})

test('reads a getter for each connection, and uses its first value while it throws', () => {
  let read = () => 'first'
  const option = new TlsOption({
    get ca() {
      return read()
    },
  })
  read = () => 'second'
  assert.deepEqual(option.read(), { ca: 'second' })
  read = () => assert.fail('the file is gone')
  assert.deepEqual(option.read(), { ca: 'first' })
})

test('does not fall back to the public authorities if a getter has always thrown', async (t) => {
  let read = (): string => assert.fail('the file is missing')
  const { ask, seen } = await setUp(t, {
    get ca() {
      return read()
    },
  })
  await assert.rejects(ask(), { name: 'StoreUnavailable', message: /the file is missing/ })
  assert.equal(seen.connections, 0)
  read = () => STORE.cert
  await ask()
})

test('uses the first value of a getter whose source was erased', async (t) => {
  let ca = STORE.cert
  const { ask } = await setUp(t, {
    get ca() {
      return ca
    },
  })
  ca = ''
  await ask()
})

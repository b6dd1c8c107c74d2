/**
 * What `etcd()` makes of answers that are not those of etcd, and of those that mean something
 * else than their status.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { etcd } from 'folkmoot/etcd'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog, standIn } from '../../../support/servers/fake-store.ts'
import { without } from '../../../support/servers/programs.ts'

const PAGE = { status: 200, body: '<html>We will be back soon</html>', index: 0 }

describe('answers at the address of etcd', { concurrency: 2 }, () => {
  test('nobody leads, and no cluster begins, while a web page answers', async (t) => {
    for (const answer of [PAGE, { ...PAGE, body: { status: 'ok' } }, { ...PAGE, body: '' }]) {
      // Its start blocks this thread, which would make a request time out.
      const cluster = await startMember(t)
      const { lines, logger } = keptLog()
      await using store = etcd({ url: await standIn(t, () => answer), logger })
      const came: string[] = []
      const note = (what: string) => () => void came.push(what)
      store.lead('job', note('leads')).catch(() => undefined)
      store.meet(cluster, 'shop').then(note('met'), () => undefined)
      await eventually('it says so', () =>
        lines.some((line) => line.includes('this is not a response from etcd')),
      )
      await sleep(300)
      assert.deepEqual(came, [])
    }
  })

  test('a seed function ends its request at its signal', async (t) => {
    const controller = new AbortController()
    const url = await standIn(t, () => {
      controller.abort()
      return PAGE
    })
    await using store = etcd({ url })
    await assert.rejects(store.seeds('shop')({ signal: controller.signal }), { name: 'AbortError' })
  })

  test('a refused login is tried once for 300 names', async (t) => {
    let logins = 0
    const url = await standIn(t, () => {
      logins += 1
      return { status: 400, body: { message: 'etcdserver: authentication failed' }, index: 0 }
    })
    await using store = etcd({ url, user: { name: 'shop', password: 'wrong' } })
    const leads = Array.from({ length: 300 }, (_, n) => store.lead(`job-${n}`, () => 0))
    await Promise.all(leads.map((led) => assert.rejects(led, { code: 'ERR_STORE_REFUSED' })))
    assert.equal(logins, 1)
  })

  test('addresses are taken as etcdctl takes them', async (t) => {
    const url = await standIn(t, () => PAGE)
    const endpoint = url.replace('http://', '')
    for (const given of [endpoint, `${endpoint},${url}`, ` ${url}\n`]) {
      await using store = etcd({ url: given })
      await assert.rejects(store.seeds('shop')(), (error: Error) => error.message.includes(`${url} (200`))
    }
    assert.throws(() => etcd({ url: 'ftp://10.0.0.5' }), /such as http:\/\/10\.0\.0\.10:2379/)
  })
})

// The messages are from `api/v3rpc/rpctypes/error.go` of etcd, and the statuses from
// `runtime/errors.go` of grpc-gateway.
describe('other versions of etcd', { skip: without('etcd') }, () => {
  const error = (status: number, message: string) => ({ status, body: { message }, index: 0 })
  const ok = (fields = {}) => ({ status: 200, body: { header: { revision: '1' }, ...fields }, index: 0 })

  test('a server that cannot serve is passed over', async (t) => {
    const healthy = await EtcdServer.start(t)
    for (const [version, status, message] of [
      ['3.4', 412, 'etcdserver: not leader'],
      ['3.5', 503, 'etcdserver: rpc not supported for learner'],
      ['3.5', 408, 'grpc: the client connection is closing'],
      ['3.6', 400, 'etcdserver: rpc not supported for learner'],
      ['3.6', 400, 'etcdserver: not capable'],
      ['3.6', 499, 'grpc: the client connection is closing'],
    ] as const) {
      await using store = etcd({ url: [await standIn(t, () => error(status, message)), healthy.url] })
      assert.equal(await store.lead('job', () => 'leads'), 'leads', `${version}: ${message}`)
    }
  })

  test('an outdated token is replaced, although etcd 3.4.16 reports it with 500', async (t) => {
    let tokens = 0
    const url = await standIn(t, ({ path, headers }) => {
      if (path.endsWith('/authenticate')) return ok({ token: `token-${++tokens}` })
      return headers.authorization === 'token-1' ? error(500, 'auth: revision in header is old') : ok()
    })
    await using store = etcd({ url, user: { name: 'shop', password: 'secret' } })
    assert.deepEqual([await store.seeds('shop')(), tokens], [[], 2])
  })

  test('`user` is accepted by etcd 3.4 without authentication', async (t) => {
    const url = await standIn(t, ({ path }) =>
      path.endsWith('/authenticate') ? error(412, 'etcdserver: authentication is not enabled') : ok(),
    )
    await using store = etcd({ url, user: { name: 'shop', password: 'secret' } })
    assert.deepEqual(await store.seeds('shop')(), [])
  })
})

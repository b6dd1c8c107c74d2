/**
 * A real etcd as it is operated: with signed tokens, full for a while, with certificates that are
 * renewed, and set up in ways that shut programs out.
 */
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Etcd, etcd } from 'folkmoot/etcd'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { isDefaultVersion, runServerTool, without } from '../../../support/servers/programs.ts'
import { blocksOf, textOf } from '../../docs/pages.ts'

const KEY = 'jobs/nightly'
const guide = join('docs', 'guide', 'leader-election.md')
/** The rights that the guide gives to a user. */
const grants = blocksOf(guide).flatMap(({ code }) => [
  ...code.matchAll(/^etcdctl (role grant-permission .*)$/gm),
])

async function addUser(server: EtcdServer): Promise<{ name: string; password: string }> {
  for (const command of [
    'user add root:pw',
    'user grant-role root root',
    'role add shop',
    ...grants.map(([, command]) => command),
    'user add shop:pw',
    'user grant-role shop shop',
    'auth enable',
  ])
    await server.run(...command.split(' '))
  return { name: 'shop', password: 'pw' }
}

/** Leads, and writes again and again. Gives the number of terms and of writes. */
function writing(t: TestContext, store: Etcd) {
  const seen = { terms: 0, writes: 0, problem: '' }
  const end = new AbortController()
  t.after(() => end.abort())
  const work: Parameters<Etcd['lead']>[1] = async ({ signal, write }) => {
    seen.terms += 1
    for (; !signal.aborted; seen.writes++) {
      await write({ [KEY]: String(seen.writes) })
      await sleep(50)
    }
  }
  store.lead('job', work, { signal: end.signal }).catch((error) => {
    seen.problem = String(error)
  })
  return seen
}

async function goesOn(seen: ReturnType<typeof writing>, within = 20_000): Promise<void> {
  const before = seen.writes
  await eventually(
    () => `it writes ${seen.problem}`,
    () => seen.problem !== '' || seen.writes > before + 1,
    {
      within,
    },
  )
  assert.equal(seen.problem, '')
}

describe('etcd in operation', { concurrency: 2, skip: without('etcd') }, () => {
  test('signed tokens are old after each change of users, and are replaced', async (t) => {
    const folder = folderOf(t)
    const { publicKey, privateKey } = generateKeyPairSync('rsa', {
      modulusLength: 2048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
    })
    const [pub, priv] = ['pub', 'priv'].map((name) => join(folder, name))
    writeFileSync(pub, publicKey)
    writeFileSync(priv, privateKey)
    const tokens = `--auth-token=jwt,pub-key=${pub},priv-key=${priv},sign-method=RS256,ttl=10m`
    const server = await EtcdServer.start(t, { flags: [tokens] })
    const version = await (await fetch(`${server.url}/version`)).text()
    if (isDefaultVersion('etcd'))
      assert.ok(version.includes(`"${/^Tested with etcd ([\d.]+\d)/m.exec(textOf(guide))?.[1]}.`), version)
    const user = await addUser(server)
    await using store = etcd({ url: server.url, user })
    const one = await startMember(t, { nodeName: 'one' })
    await store.meet(one, 'shop')
    const seen = writing(t, store)
    await goesOn(seen)
    for (const name of ['bob', 'eve']) {
      await server.run('--user=root:pw', 'user', 'add', `${name}:pw`)
      await goesOn(seen)
    }
    assert.equal(seen.terms, 1)
    const two = await startMember(t, { nodeName: 'two' })
    await store.meet(two, 'shop')
    assert.equal(two.members({ status: 'alive' }).length, 2)
  })

  test('a leader waits while etcd is full, and a value that never fits is refused', async (t) => {
    const server = await EtcdServer.start(t, { flags: ['--quota-backend-bytes=4194304'] })
    await using store = etcd({ url: server.url })
    const seen = writing(t, store)
    await goesOn(seen)
    const put = async (i: number) => {
      const body = JSON.stringify({ key: btoa(`fill${i}`), value: btoa('x'.repeat(1_000_000)) })
      return (await fetch(`${server.url}/v3/kv/put`, { method: 'POST', body })).status
    }
    for (let i = 0; (await put(i)) !== 429; i++) assert.ok(i < 100, 'it is never full')
    const before = seen.writes
    await sleep(500)
    assert.ok(seen.writes <= before + 1, 'nothing is taken')
    await server.run('del', '--prefix', 'fill')
    const [{ Status }] = JSON.parse(await server.run('endpoint', 'status', '-w', 'json'))
    await server.run('compact', String(Status.header.revision))
    await server.run('defrag')
    await server.run('alarm', 'disarm')
    await goesOn(seen)
    assert.equal(seen.terms, 1)
    await assert.rejects(
      store.lead('other', ({ write }) => write({ [KEY]: 'x'.repeat(3_000_000) })),
      { code: 'ERR_STORE_REFUSED', status: 429, detail: /larger than max/ },
    )
  })

  test('an etcd without its JSON interface is refused, with what to change', async (t) => {
    const { url } = await EtcdServer.start(t, { flags: ['--enable-grpc-gateway=false'] })
    await using store = etcd({ url })
    const why = { code: 'ERR_STORE_REFUSED', message: /enable-grpc-gateway/ }
    await assert.rejects(
      store.lead('job', () => 'led'),
      why,
    )
    await assert.rejects(store.seeds('shop')(), why)
    await assert.rejects(store.meet(await startMember(t, { nodeName: 'one' }), 'shop'), why)
  })

  test('a refusal has the words of etcd, also where they are no JSON', async (t) => {
    const { url } = await EtcdServer.start(t, { flags: ['--host-whitelist=etcd.example.org'] })
    await using store = etcd({ url })
    await assert.rejects(
      store.lead('job', () => 'led'),
      { code: 'ERR_STORE_REFUSED', status: 421, message: /Host header/ },
    )
  })

  test('renewed certificates are used, and the refusal of one with a common name is explained', {
    skip: without('consul'),
  }, async (t) => {
    const folder = folderOf(t)
    const file = (name: string) => join(folder, name)
    const ip = freshIp()
    /** An authority with a certificate for the server and one for clients. */
    const issue = async () => {
      const create = (...args: string[]) => runServerTool('consul', ['tls', ...args], { cwd: folder })
      await create('ca', 'create')
      await create('cert', 'create', '-server', `-additional-ipaddress=${ip}`)
      await create('cert', 'create', '-client')
      const files = {
        'consul-agent-ca.pem': 'ca',
        'consul-agent-ca-key.pem': 'ca-key',
        'dc1-server-consul-0.pem': 'server',
        'dc1-server-consul-0-key.pem': 'server-key',
        'dc1-client-consul-0.pem': 'client',
        'dc1-client-consul-0-key.pem': 'client-key',
      }
      for (const [from, to] of Object.entries(files)) renameSync(file(from), file(to))
    }
    await issue()
    const server = await EtcdServer.start(t, {
      flags: [
        ...['--client-cert-auth', `--trusted-ca-file=${file('ca')}`],
        ...[`--cert-file=${file('server')}`, `--key-file=${file('server-key')}`],
      ],
      ip,
      access: [`--cacert=${file('ca')}`, `--cert=${file('client')}`, `--key=${file('client-key')}`],
    })
    const tls = () => ({
      ca: readFileSync(file('ca')),
      cert: readFileSync(file('client')),
      key: readFileSync(file('client-key')),
    })
    await using store = etcd({ url: server.url, tls })
    const seen = writing(t, store)
    await goesOn(seen)
    await issue()
    await server.server.kill()
    server.server.restart()
    await goesOn(seen, 40_000)

    const user = await addUser(server)
    const { logger } = keptLog()
    await using named = etcd({ url: server.url, tls, user, logger })
    await assert.rejects(
      named.lead('other', () => 'led'),
      { code: 'ERR_STORE_REFUSED', message: /CommonName/ },
    )
  })
})

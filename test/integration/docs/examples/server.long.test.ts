/** The program and the framework recipes of the guide "Deployment". */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { inNamespace, NetworkNamespace } from '../../../support/processes/namespaces.ts'
import { withoutProgram } from '../../../support/tools.ts'
import { startLocal } from '../../workers/share/local-members.ts'
import { edit } from '../deploys/application.ts'
import { blocksOf, programOf, textOf } from '../pages.ts'
import { startBystanders } from './bystanders.ts'
import { http, skip } from './instances.ts'
import { FOLKMOOT_KEY, GUIDE, onLoopback, PRODUCTION_ACCESS, recipe, start, startServer } from './programs.ts'

const KUBERNETES = programOf('kubernetes.yaml')

const startPeer = (t: TestContext, label = 'web.production') =>
  startLocal(t, { nodeName: 'peer', tags: { role: 'web' }, label, encryptionKeys: [FOLKMOOT_KEY] })

describe('deployment', { skip, concurrency: 2 }, () => {
  test('the server reports its drain, keeps serving, leaves and exits', async (t) => {
    const [peer, { url, env }] = [await startPeer(t), await onLoopback()]
    await startBystanders(t, addressOf(peer), { access: PRODUCTION_ACCESS })
    const server = startServer(t, { ...env, NAME: 'web', SEEDS: addressOf(peer) })
    await server.prints(/web is ready: joined/)
    await peer.waitFor({ name: 'web', ready: true }, 1)
    await http('GET', `${url}/readyz`)
    server.child.kill('SIGTERM')
    await eventually('503', async () => (await fetch(`${url}/readyz`)).status === 503)
    assert.deepEqual(JSON.parse(await http('GET', url)).members, ['peer', 'web'])
    await server.exits(0)
    await peer.waitFor({ name: 'web', status: 'left' }, 1)
  })

  for (const step of ['warmUp', 'setReady'])
    test(`the server leaves and exits with 0 at a signal during ${step}()`, async (t) => {
      const [peer, { env }] = [await startPeer(t), await onLoopback()]
      const signal = "process.kill(process.pid, 'SIGTERM')\n$&"
      const code = edit(textOf('docs/examples/server.mjs'), `await cluster.${step}(`, signal)
      const settings = { ENVIRONMENT: 'production', FOLKMOOT_KEY, DRAIN_DELAY_MS: '0' }
      const server = start(t, code, { env: { ...env, ...settings, NAME: 'web', SEEDS: addressOf(peer) } })
      await server.exits(0)
      assert.doesNotMatch(server.output(), /Error/)
      await peer.waitFor({ name: 'web', status: 'left' }, 1)
    })

  test('the server stays apart from another environment that a stale name leads to', async (t) => {
    const [staging, { url, env }] = [await startPeer(t, 'web.staging'), await onLoopback()]
    const server = startServer(t, { ...env, NAME: 'web', SEEDS: `localhost:${staging.localMember().port}` })
    await server.prints(/web is ready: alone/)
    await server.prints(/the join was refused/)
    assert.deepEqual([JSON.parse(await http('GET', url)).members, staging.memberCount], [['web'], 1])
  })

  test('the server treats empty variables as unset', async (t) => {
    const [peer, { env }] = [await startPeer(t), await onLoopback()]
    const empty = { NAME: '', ADVERTISE: '', DRAIN_DELAY_MS: '' }
    await startServer(t, { ...env, ...empty, SEEDS: addressOf(peer) }).prints(/is ready: joined/)
    await peer.waitFor({ name: hostname(), ready: true }, 1)
  })

  test('the Compose file restarts the server, and the systemd unit is valid', {
    skip: withoutProgram('systemd-analyze'),
  }, (t) => {
    const blocks = blocksOf(GUIDE)
    assert.match(
      blocks.find(({ code }) => code.startsWith('services:'))?.code ?? '',
      /^ {4}restart: unless-stopped$/m,
    )
    const { code } = blocks.find(({ info }) => info === 'ini') ?? assert.fail()
    const root = folderOf(t)
    const unit = join(root, 'etc', 'systemd', 'system', 'web.service')
    mkdirSync(dirname(unit), { recursive: true })
    writeFileSync(unit, code.replace('/usr/bin/node', process.execPath))
    const run = (program: string, ...args: string[]) => {
      const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' })
      assert.equal(status, 0, stderr)
      return stdout + stderr
    }
    // It only prints a warning for an unknown setting.
    assert.doesNotMatch(run('systemd-analyze', 'verify', unit), /web\.service/)
    run('systemctl', `--root=${root}`, 'enable', 'web.service')
    assert.equal(run('systemctl', `--root=${root}`, 'is-enabled', 'web.service'), 'enabled\n')
    assert.match(
      run('systemd-analyze', 'security', '--offline=true', unit),
      /Service runs under a (transient|static) non-root user/,
    )
    assert.match(code, /^After=network\.target$/m)
    // systemd stops restarting after 5 starts in 10 s.
    assert.ok(Number(/^RestartSec=(\d+)$/m.exec(code)?.[1]) > 2)
  })

  test('servers form a cluster on an IPv6-only network', { skip: withoutNamespaces }, async (t) => {
    const machines = pair(t)
    for (const [i, machine] of machines.entries()) {
      machine.configure(`addr add fd44::${i + 1}/64 dev eth0`)
      machine.write('hosts', 'fd44::1 members.test\n')
    }
    const [first, second] = machines.map(({ namespace }) => namespace)
    await startServer(t, { NAME: 'one', SEEDS: 'members.test' }, first).prints(/one is ready: alone/)
    await startServer(t, { NAME: 'two', SEEDS: 'members.test' }, second).prints(/joined the cluster/)
  })

  test('the guide lists the variables of the server, and its manifests set the required ones', () => {
    const read = [...textOf('docs/examples/server.mjs').matchAll(/^const \{(.*)\} = (?:process\.)?env$/gm)]
    const names = read.flatMap(([, list]) => list.match(/\b[A-Z][A-Z_]+/g) ?? [])
    assert.equal(names.length, 9)
    for (const name of names) assert.ok(textOf(GUIDE).includes(`\`${name}\``), name)
    const manifests = blocksOf(GUIDE).flatMap(({ info, code }) => (info === 'yaml' ? [code] : []))
    for (const code of [KUBERNETES, ...manifests])
      for (const name of ['ENVIRONMENT', 'FOLKMOOT_KEY', 'SEEDS']) assert.ok(code.includes(name), name)
  })

  test('a busy link moves behind the network policy of the guide', { skip: withoutNamespaces }, async (t) => {
    const policy = KUBERNETES.match(/kind: NetworkPolicy.*/s)?.[0] ?? assert.fail()
    const rules = policy.split(/^ {4}- /m).slice(1)
    for (const rule of rules) assert.match(rule, /ports: /, 'no rule opens all ports')
    const ports = [...policy.matchAll(/port: (\d+)(?!\d|, protocol: UDP)/g)].map(([, port]) => port)
    const { namespace } = new NetworkNamespace(t)
    const [ip, ...inside] = inNamespace(namespace)
    const chain = 'add chain inet f i { type filter hook input priority 0; }'
    const rule = `add rule inet f i tcp flags & (syn|ack) == syn tcp dport != { ${ports} } drop`
    execFileSync(ip, [...inside, 'nft', `add table inet f; ${chain}; ${rule}`])
    const code = `${textOf('docs/examples/server.mjs')}
      cluster.subscribe('echo', () => '')
      if (NAME === 'two') {
        await cluster.waitFor({ tags, ready: true }, 2)
        while (cluster.links()[0]?.path !== 'direct') await cluster.request('one', 'echo').catch(() => {})
        console.log('the link is direct')
      }`
    const pod = (NAME: string, HOST: string) => {
      const env = { ENVIRONMENT: 'production', FOLKMOOT_KEY, NAME, HOST, BIND: HOST, SEEDS: '127.0.0.11' }
      return start(t, code, { env, namespace })
    }
    await pod('one', '127.0.0.11').prints(/one is ready/)
    await pod('two', '127.0.0.12').prints(/the link is direct/)
  })

  test('the recipe for NestJS becomes ready, and leaves and exits on SIGTERM', async (t) => {
    const peer = await startLocal(t, { nodeName: 'peer', ready: false })
    await startBystanders(t, addressOf(peer))
    const app = start(t, recipe('nest.mts'), { args: ['web', addressOf(peer)] })
    const url = await app.prints(/http:\/\/127\.0\.0\.1:\d+(?=\n)/)
    await eventually('200', async () => (await fetch(`${url}/readyz`)).status === 200)
    for (let i = 0; i < 10; i++) assert.equal(await http('GET', `${url}/owner/key-${i}`), 'web')
    app.child.kill('SIGTERM')
    await app.exits(0)
    await peer.waitFor({ name: 'web', status: 'left', tags: { draining: 'true' } }, 1)
  })
})

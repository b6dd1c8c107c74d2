/** The program and the framework recipes of the guide "Deployment". */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import ts from 'typescript'
import { blocksOf, textOf } from '../docs/pages.ts'
import { kill, killAtExit } from '../harness/processes/child-process.ts'
import { eventually } from '../helpers/eventually.ts'
import { addressOf, programFolder } from '../helpers/local.ts'
import { freePort, freshIp } from '../helpers/networks/addresses.ts'
import { inNamespace, pair, withoutNamespaces } from '../helpers/networks/virtual-network.ts'
import { startLocal } from '../share/local-members.ts'
import { http, skip } from './instances.ts'

const GUIDE = 'docs/guide/deployment.md'
const CLUSTER_KEY = Buffer.alloc(32, 1).toString('base64')

const folder = programFolder()

function start(t: TestContext, code: string, { args = [''], env = {}, namespace = '' }) {
  const file = join(mkdtempSync(join(folder, 'app-')), 'main.mjs')
  writeFileSync(file, code)
  const [command, ...rest] = [...inNamespace(namespace), process.execPath, file, ...args]
  const child = spawn(command, rest, { env: { PATH: process.env.PATH, ...env } })
  killAtExit(child)
  t.after(() => kill(child))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const closed = once(child, 'close')
  return {
    child,
    prints: (pattern: RegExp) =>
      eventually(
        () => `${pattern} in ${output}`,
        () => pattern.exec(output)?.[0],
      ),
    exits: async (status: number) => assert.equal((await closed)[0], status, output),
  }
}

function startServer(t: TestContext, env: Record<string, string>, namespace = '') {
  const common = { ENVIRONMENT: 'production', CLUSTER_KEY }
  return start(t, textOf('docs/examples/server.mjs'), { env: { ...common, ...env }, namespace })
}

async function onLoopback() {
  const HOST = freshIp()
  const PORT = String(await freePort(HOST))
  return { url: `http://${HOST}:${PORT}`, env: { HOST, PORT, BIND: '127.0.0.1:0' } }
}

const startPeer = (t: TestContext, label = 'web.production') =>
  startLocal(t, { nodeName: 'peer', label, encryptionKeys: [CLUSTER_KEY] })

describe('deployment', { skip, concurrency: 2 }, () => {
  test('the server reports its drain, keeps serving, leaves and exits', async (t) => {
    const [peer, { url, env }] = [await startPeer(t), await onLoopback()]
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

  test('the server stays apart from another environment that a stale name leads to', async (t) => {
    const [staging, { url, env }] = [await startPeer(t, 'web.staging'), await onLoopback()]
    const server = startServer(t, { ...env, NAME: 'web', SEEDS: `localhost:${staging.localMember().port}` })
    await server.prints(/web is ready: alone/)
    await server.prints(/the join was refused/)
    assert.deepEqual([JSON.parse(await http('GET', url)).members, staging.memberCount], [['web'], 1])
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
    const read = [...textOf('docs/examples/server.mjs').matchAll(/^const \{(.*)\} = process\.env$/gm)]
    const names = read.flatMap(([, list]) => list.match(/\b[A-Z][A-Z_]+/g) ?? [])
    assert.equal(names.length, 9)
    for (const name of names) assert.ok(textOf(GUIDE).includes(`\`${name}\``), name)
    for (const { code } of blocksOf(GUIDE).filter(({ info }) => info === 'yaml'))
      for (const name of ['ENVIRONMENT', 'CLUSTER_KEY', 'SEEDS']) assert.ok(code.includes(name), name)
  })

  for (const file of ['fastify.mjs', 'nest.mts']) {
    test(`${file} becomes ready, and leaves and exits on SIGTERM`, async (t) => {
      const { code } = blocksOf(GUIDE).find((one) => one.code.startsWith(`// ${file}\n`)) ?? assert.fail(file)
      const options = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 }
      const peer = await startLocal(t, { nodeName: 'peer', ready: false })
      const program = ts.transpile(code, { ...options, experimentalDecorators: true })
      const app = start(t, program, { args: ['web', addressOf(peer)] })
      const url = await app.prints(/http:\/\/127\.0\.0\.1:\d+(?=\n)/)
      await eventually('200', async () => (await fetch(`${url}/readyz`)).status === 200)
      assert.equal(await http('GET', `${url}/owner/key`), 'web')
      app.child.kill('SIGTERM')
      await app.exits(0)
      await peer.waitFor({ name: 'web', status: 'left', tags: { draining: 'true' } }, 1)
    })
  }
})

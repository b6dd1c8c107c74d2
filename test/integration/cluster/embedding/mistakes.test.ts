/** The messages for likely mistakes name their cause. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Cluster } from 'folkmoot'
import * as opentelemetry from 'folkmoot/metrics/opentelemetry'
import * as prometheus from 'folkmoot/metrics/prometheus'
import { simulate } from 'folkmoot/simulator'
import { programFolder } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

const code = 'ERR_INVALID_ARGUMENT'

test('says that the port of an HTTP server is not a cluster port', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const cluster = await tolerantMember(t, { threads: 'none' })
  const seed = `127.0.0.1:${(server.address() as AddressInfo).port}`
  await assert.rejects(cluster.join([seed]), { message: /this is not a cluster port/ })
})

test('says that no member is ready for a request to an owner', async (t) => {
  const cluster = await tolerantMember(t, { threads: 'none', ready: false })
  await assert.rejects(cluster.request(cluster.owner('key', { tags: {} }), 'user'), {
    reason: 'not-alive',
    message: /no ready member.*setReady\(\)/,
  })
})

test('says that no member has the name that a request is for', async (t) => {
  const cluster = await tolerantMember(t, { threads: 'none' })
  await assert.rejects(cluster.request('user', '42'), {
    reason: 'not-alive',
    message: /no member is named "user"/,
  })
})

test('points from the constructor to Cluster.create()', () => {
  assert.throws(() => Reflect.construct(Cluster, [{}]), { code, message: /Cluster\.create\(/ })
})

for (const [system, { registerMetrics }, message] of [
  ['Prometheus', prometheus, /must be a Registry of prom-client/],
  ['OpenTelemetry', opentelemetry, /must be a Meter of @opentelemetry\/api/],
] as const)
  test(`names the missing argument of registerMetrics() for ${system}`, async (t) => {
    const cluster = await tolerantMember(t, { threads: 'none' })
    await assert.rejects(Reflect.apply(registerMetrics, undefined, [cluster]), { code, message })
  })

test('says how to end a simulation that a test has left running', async (t) => {
  const sim = await simulate({ nodes: 0 })
  t.after(() => sim.end())
  await assert.rejects(simulate(), { code, message: /t\.after\(\)/ })
})

test('runs under --frozen-intrinsics, also when it has to try a wrong key', async () => {
  const file = join(programFolder(), 'frozen.mjs')
  writeFileSync(
    file,
    `import { Cluster } from 'folkmoot'
    const [a, b] = [1, 2].map((byte) => Buffer.alloc(32, byte))
    const create = (nodeName, encryptionKeys) => Cluster.create({ nodeName, encryptionKeys, bind: '127.0.0.1:0', threads: 'one' })
    const [one, two] = await Promise.all([create('one', [a, b]), create('two', [b, a])])
    await two.join(['127.0.0.1:' + one.localMember().port])
    one.subscribe('greet', () => 'hello')
    console.log((await two.request('one', 'greet', '', { timeout: 60_000 })).text())
    await Promise.all([one.shutdown(), two.shutdown()])`,
  )
  const { stdout } = await promisify(execFile)(process.execPath, ['--frozen-intrinsics', file])
  assert.equal(stdout, 'hello\n')
})

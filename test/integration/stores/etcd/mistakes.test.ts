/** A mistake in the settings looks like an outage, and must not go unnoticed. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { type EtcdOptions, etcd, type Term } from 'folkmoot/etcd'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { processWarnings, warningWith } from '../../../support/process-warnings.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { keptLog, standIn } from '../../../support/servers/fake-store.ts'
import { type Scope, without } from '../../../support/servers/programs.ts'

const HOSTILE = 'red\x1b[31m\u202e'
const ESCAPED = 'red\\x1b[31m\\u202e'

function open(t: Scope, options: EtcdOptions) {
  const store = etcd(options)
  t.after(() => store[Symbol.asyncDispose]())
  return store
}

const ignore = () => undefined

describe('etcd', { skip: without('etcd'), concurrency: true }, () => {
  test('mistakes with TLS cause a process warning', async (t) => {
    const ip = freshIp()
    const [certFile, keyFile] = ['cert', 'key'].map((name) => join(folderOf(t), name))
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=test`.split(' ')
    const outputs = ['-addext', `subjectAltName=IP:${ip}`, '-keyout', keyFile, '-out', certFile]
    // The openssl beside some builds of Node.js does not find its configuration.
    const config = ['-config', '/dev/null', '-addext', 'basicConstraints=critical,CA:TRUE']
    execFileSync('openssl', [...request, ...config, ...outputs], { stdio: 'pipe' })
    const files = [`--cert-file=${certFile}`, `--key-file=${keyFile}`, `--trusted-ca-file=${certFile}`]
    const access = [`--cacert=${certFile}`, `--cert=${certFile}`, `--key=${keyFile}`]
    const { url } = await EtcdServer.start(t, { ip, flags: ['--client-cert-auth', ...files], access })
    const [cert, key] = [certFile, keyFile].map((file) => readFileSync(file))
    await open(t, { url, tls: { ca: cert, cert, key } }).lead('job', ignore)
    const mistakes: EtcdOptions[] = [
      { url, tls: { cert, key } },
      { url, tls: { ca: cert } },
      { url, tls: { ca: cert, cert, key: keyFile } },
      { url: `https://${ip}:2380` },
    ]
    for (const options of mistakes) open(t, options).lead('job', ignore).catch(ignore)
    const warned = () =>
      processWarnings.filter((text) => text.startsWith(`etcd is unavailable: https://${ip}:`))
    await eventually(
      () => `a warning for each: ${warned()}`,
      () => warned().length === mistakes.length,
      { within: 10_000 },
    )
    assert.match(warned().join(), /self-signed/)
  })

  test('a silent server causes a process warning, also with a long ttl', async (t) => {
    const url = await standIn(t, ignore)
    open(t, { url }).lead('job', ignore, { ttl: 600_000 }).catch(ignore)
    await warningWith('has not responded', url)
  })

  test('meet() warns while it cannot join the registered members', async (t) => {
    const store = open(t, { url: (await EtcdServer.start(t)).url })
    await store.meet(await startMember(t, { nodeName: 'one', label: 'a' }), 'shop')
    store.meet(await startMember(t, { nodeName: 'two', label: 'b' }), 'shop').catch(ignore)
    await warningWith('meet', '"shop"')
  })

  test("the logger gets a server's text and the work's error escaped and truncated", async (t) => {
    const { lines, logger } = keptLog()
    const url = await standIn(t, () => ({ status: 503, body: HOSTILE, index: 0 }))
    open(t, { url, logger }).lead('job', ignore).catch(ignore)
    const server = await EtcdServer.start(t)
    let runs = 0
    const work = async ({ signal }: Term) => {
      if (runs++ > 0) return
      const lease = (await server.run('lease', 'list')).split('\n')[1]
      await Promise.all([once(signal, 'abort'), server.run('lease', 'revoke', lease)])
      throw new Error(HOSTILE + 'x'.repeat(10_000))
    }
    await open(t, { url: server.url, logger }).lead('job', work)
    for (const part of [url, 'will run again']) {
      const line = await eventually(part, () => lines.find((line) => line.includes(part)))
      assert.ok(line.includes(ESCAPED) && line.length <= 2_000, line)
    }
  })
})

/** A member on `[::]` in a Kubernetes pod, whose name server cannot reach its upstream server. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { FakeDns } from '../../../support/fake-dns.ts'
import { programFolder } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { withoutMounts } from '../../../support/platform.ts'

const DOMAIN = 'shop.svc.cluster.local'
const KEY = Buffer.alloc(32, 7).toString('base64')

const POD = `
import { lookup } from 'node:dns/promises'
import { Cluster } from 'folkmoot'

const cluster = await Cluster.create({ bind: '[::]:0', advertise: process.argv[2], encryptionKeys: ['${KEY}'] })
await cluster.join(process.argv.slice(3))
// libuv runs two lookups at a time, so this one would wait behind those of the seeds.
console.log((await lookup('db')).address)
await cluster.shutdown()`

for (const ip of ['127.0.0.1', '::1'])
  test(`leaves no lookup waiting if its seeds have only the address ${ip}`, {
    skip: withoutMounts(),
  }, async (t) => {
    const seed = await tolerantMember(t, {
      nodeName: 'seed',
      bind: ip === '::1' ? '[::1]:0' : `${ip}:0`,
      encryptionKeys: [KEY],
    })
    const ips = { [`web.${DOMAIN}`]: [ip], [`api.${DOMAIN}`]: [ip], [`db.${DOMAIN}`]: ['127.0.0.9'] }
    const server = freshIp()
    const dns = await FakeDns.start(t, { ips }, server, 53)
    dns.ignores = (question) => !question.includes('.cluster.local ')

    const folder = programFolder()
    const [pod, config] = [join(folder, 'pod.mjs'), join(folder, 'resolv.conf')]
    writeFileSync(pod, POD)
    writeFileSync(
      config,
      `nameserver ${server}\nsearch ${DOMAIN} cluster.local corp.example\noptions ndots:5\n`,
    )
    const seeds = ['web', 'api'].map((name) => `${name}:${seed.localMember().port}`)
    const shell = ['sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', config]
    const { stdout } = await promisify(execFile)('unshare', [
      '-m',
      ...shell,
      process.execPath,
      pod,
      ip,
      ...seeds,
    ])

    assert.equal(stdout, '127.0.0.9\n')
    assert.deepEqual(dns.questions.filter(dns.ignores), [])
  })

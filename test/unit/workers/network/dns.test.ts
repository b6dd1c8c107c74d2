/** `Dns` with a name server on loopback, and with the system's resolver. */

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { Dns, familyOf } from '../../../../workers/network/dns.ts'
import { modulePath } from '../../../support/checkout.ts'
import { FakeDns } from '../../../support/fake-dns.ts'
import { folderOf } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { withoutMounts } from '../../../support/platform.ts'

const many = Array.from({ length: 50 }, (_, i) => `10.1.0.${i + 1}`)

test('resolves A and AAAA records, and never asks for ANY', async (t) => {
  const dns = await FakeDns.start(t, {
    ips: { 'seed.example.org': ['10.0.0.1', 'fd00::1'], 'many.example.org': many },
  })
  const names = new Dns([dns.address])
  const found = await names.find('seed.example.org')
  assert.deepEqual(found, [
    { ip: '10.0.0.1', port: 0 },
    { ip: 'fd00::1', port: 0 },
  ])
  assert.deepEqual((await names.find('many.example.org')).map(({ ip }) => ip).sort(), [...many].sort())
  assert.deepEqual(new Set(dns.questions.map((question) => question.split(' ')[1])), new Set(['A', 'AAAA']))
})

test('repeats a query over TCP after a truncated answer', async (t) => {
  const dns = await FakeDns.start(t, { ips: { 'many.example.org': many } })
  dns.behavior = 'truncate'
  assert.equal((await new Dns([dns.address]).find('many.example.org')).length, 50)
  assert.ok(dns.questions.includes('many.example.org A tcp'))
})

test('resolves SRV records in the order of their priority', async (t) => {
  const dns = await FakeDns.start(t, {
    ips: { 'a.example.org': ['10.0.0.1'], 'b.example.org': ['10.0.0.2', 'fd00::2'] },
    services: {
      '_serf._udp.example.org': [
        { target: 'b.example.org', port: 8000, priority: 20 },
        { target: 'a.example.org', port: 7001, priority: 10 },
        { target: 'gone.example.org', port: 7001, priority: 5 },
      ],
    },
  })
  assert.deepEqual(await new Dns([dns.address]).find('_serf._udp.example.org'), [
    { ip: '10.0.0.1', port: 7001 },
    { ip: '10.0.0.2', port: 8000 },
    { ip: 'fd00::2', port: 8000 },
  ])
})

test('uses changed records at once', async (t) => {
  const dns = await FakeDns.start(t, { ips: { 'seed.example.org': ['10.0.0.1'] } })
  const names = new Dns([dns.address])
  assert.deepEqual(await names.find('seed.example.org'), [{ ip: '10.0.0.1', port: 0 }])
  dns.records = { ips: { 'seed.example.org': ['10.0.0.9'] } }
  assert.deepEqual(await names.find('seed.example.org'), [{ ip: '10.0.0.9', port: 0 }])
  dns.records = { ips: {} }
  await assert.rejects(names.find('seed.example.org'), { code: 'ENOTFOUND' })
})

test('asks for addresses of the wanted families, and for the other only if there is none', async (t) => {
  const dns = await FakeDns.start(t, {
    ips: { 'both.example.org': ['10.0.0.1', 'fd00::1'], 'six.example.org': ['fd00::6'] },
  })
  const names = new Dns([dns.address], familyOf('0.0.0.0'))
  assert.deepEqual(await names.find('both.example.org'), [{ ip: '10.0.0.1', port: 0 }])
  assert.deepEqual(dns.questions.splice(0), ['both.example.org A udp'])
  assert.deepEqual(await names.find('six.example.org'), [{ ip: 'fd00::6', port: 0 }])
  await assert.rejects(names.find('none.example.org'), { code: 'ENOTFOUND' })
})

test('returns the IPv4 addresses if AAAA queries get no answer', async (t) => {
  const dns = await FakeDns.start(t, { ips: { 'seed.example.org': ['10.0.0.1', 'fd00::1'] } })
  dns.ignores = (question) => question.includes(' AAAA ')
  assert.deepEqual(await new Dns([dns.address]).find('seed.example.org'), [{ ip: '10.0.0.1', port: 0 }])
  // The second query for IPv4 alone has ended the wait.
  assert.deepEqual(dns.questions.filter((question) => question.includes(' A ')).length, 2)
})

test("uses the system's resolver without name servers", async () => {
  const found = await new Dns([]).find('localhost')
  assert.ok(found.some(({ ip, port }) => ip === '127.0.0.1' && port === 0))
})

test('uses the search domains of the system', {
  skip: withoutMounts(),
}, async (t) => {
  const ip = freshIp()
  const dns = await FakeDns.start(
    t,
    {
      ips: { 'web-1.pool.example.org': ['10.0.0.7'], 'web-1.eu.pool.example.org': ['10.0.0.8'] },
      services: { '_gossip._tcp.web.pool.example.org': [{ target: 'web-1.pool.example.org', port: 7946 }] },
    },
    ip,
    53,
  )
  const folder = folderOf(t)
  const file = join(folder, 'resolv.conf')
  writeFileSync(file, `nameserver ${ip}\nsearch example.net pool.example.org\noptions ndots:2 timeout:5\n`)
  const names = pathToFileURL(modulePath('workers/network/dns.ts')).href
  const program = `const { Dns } = await import('${names}')
    for (const name of ['web-1', 'web-1.eu', '_gossip._tcp.web']) console.log((await new Dns([]).find(name))[0].ip)`
  const shell = `mount --bind '${file}' /etc/resolv.conf && exec '${process.execPath}' --input-type=module -e "$0"`
  const { stdout } = await promisify(execFile)('unshare', ['-m', 'sh', '-c', shell, program], {
    timeout: 60_000,
  })
  assert.equal(stdout, '10.0.0.7\n10.0.0.8\n10.0.0.7\n')
  assert.ok(dns.questions.some((question) => question.startsWith('web-1.example.net ')))
})

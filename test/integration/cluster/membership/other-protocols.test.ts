/** An HTTP or TLS port as a seed, and an HTTP or TLS client at the cluster port, are not blamed on keys or labels. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import type { Server } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { diagnose } from '../../../../src/agent/commands/doctor.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../../support/released.ts'
import { createCertificate } from '../../../support/servers/certificates.ts'

const encryptionKeys = [Buffer.alloc(32, 1)]
const FRAMINGS: Record<string, ClusterOptions> = {
  'no key and no label': {},
  'a key': { encryptionKeys },
  'a label': { label: 'web.test' },
  'a key and a label': { encryptionKeys, label: 'web.test' },
}
const SERVERS = {
  HTTP: () => http.createServer(),
  'HTTP/2': () => http2.createServer(),
  TLS: () => https.createServer(createCertificate('web')),
}
const CAUSE = /another protocol, such as HTTP or TLS/
const WRONG_CAUSE = /label|keys differ|key\b|encrypt/i

let members = 0

function member(t: TestContext, options: ClusterOptions): Promise<Cluster> {
  return tolerantMember(t, { nodeName: `web-${++members}`, ...options })
}

async function portOf(t: TestContext, server: Server): Promise<number> {
  server.listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const address = server.address()
  assert.ok(address !== null && typeof address === 'object')
  return address.port
}

/** Keeps the warnings that name a cause, right or wrong. A busy machine adds others. */
function keptWarnings() {
  const warnings: string[] = []
  const keep = (line: string) => {
    if (CAUSE.test(line) || WRONG_CAUSE.test(line)) warnings.push(line)
  }
  return { warnings, logger: { debug() {}, info() {}, warn: keep, error: keep } }
}

/** The findings that are not `ok`, except the one about a cluster without keys. */
async function doctor(cluster: Cluster): Promise<string> {
  return (await diagnose(cluster, Date.now))
    .filter(({ level, text }) => level !== 'ok' && !text.startsWith('traffic is not encrypted'))
    .map(({ level, about, text }) => `${level} ${about}: ${text}`)
    .join('\n')
}

for (const [framing, options] of Object.entries(FRAMINGS))
  describe(`with ${framing}`, { concurrency: 2 }, () => {
    for (const [protocol, createServer] of Object.entries(SERVERS))
      test(`names the cause if a seed is a port of ${protocol}`, async (t) => {
        const seeds = [`127.0.0.1:${await portOf(t, createServer())}`]
        const { warnings, logger } = keptWarnings()
        // Without a seed that is down, `create()` would reject.
        const cluster = await member(t, { ...options, seeds: [...seeds, '127.0.0.1:1'], logger })
        await assert.rejects(cluster.waitForJoin(), {
          code: 'ERR_JOIN_REFUSED',
          reason: 'other',
          message: /such as HTTP or TLS: this is not a cluster port/,
        })
        await eventually('the warning', () => warnings.some((line) => CAUSE.test(line)))
        assert.doesNotMatch(warnings.join('\n'), WRONG_CAUSE)
        assert.match(await doctor(cluster), /^problem seeds: [^\n]*this is not a cluster port\)$/)
      })

    for (const [scheme, { get }] of Object.entries({ http, https }))
      test(`names the cause of scrapes by ${scheme}, once`, async (t) => {
        const { warnings, logger } = keptWarnings()
        const cluster = await member(t, { ...options, logger })
        for (let scrape = 0; scrape < 2; scrape++)
          await once(get(`${scheme}://${addressOf(cluster)}/metrics`), 'error')
        assert.equal((await cluster.stats()).gossip['drop.stream-type'], 2)
        await eventually('the warning', () => warnings.length > 0)
        assert.equal(warnings.length, 1)
        assert.match(warnings[0], /from 127\.0\.0\.1 .*another protocol, such as HTTP or TLS/)
        assert.match(await doctor(cluster), /^warning port: [^\n]*such as HTTP or TLS[^\n]*$/)
      })
  })

test('keeps waiting if only a name leads to a TLS port, as a name with several ports does', async (t) => {
  const seeds = [`localhost:${await portOf(t, SERVERS.TLS())}`]
  const cluster = await member(t, { encryptionKeys, seeds, logger: keptWarnings().logger })
  const [refusal] = await once(cluster, 'join-refused')
  assert.match(refusal.detail, CAUSE)
  assert.equal(await cluster.waitForJoin(), 'alone')
})

for (const [reason, theirs] of Object.entries({
  key: { encryptionKeys: [Buffer.alloc(32, 2)] },
  label: { encryptionKeys, label: 'other' },
}))
  test(`reports a wrong ${reason} of a member beside an HTTP port`, async (t) => {
    const seeds = [`127.0.0.1:${await portOf(t, SERVERS.HTTP())}`, addressOf(await member(t, theirs))]
    const cluster = await member(t, { encryptionKeys })
    await assert.rejects(cluster.join(seeds), { reason, message: CAUSE })
  })

describe('a member with keys and without the label of a newcomer', { concurrency: 2 }, () => {
  for (const library of ['this build', PREVIOUS_RELEASE] as const)
    test(`logs only the label, in ${library}`, { skip: withoutReleased }, async (t) => {
      const release: { Cluster: typeof Cluster } = await import(
        library === 'this build' ? 'folkmoot' : releasedLibrary()
      )
      const { warnings, logger } = keptWarnings()
      const seed = await release.Cluster.create({
        bind: '127.0.0.1:0',
        threads: 'none',
        encryptionKeys,
        logger,
      })
      t.after(() => seed.shutdown())
      const newcomer = await member(t, { encryptionKeys, label: 'web.test' })
      await assert.rejects(newcomer.join([addressOf(seed)]), { reason: 'label' })
      assert.notDeepEqual(warnings, [])
      for (const line of warnings) assert.match(line, /come with (another label|label "web.test")/)
      assert.match(await doctor(seed), /^warning label: [^\n]*$/)
    })
})

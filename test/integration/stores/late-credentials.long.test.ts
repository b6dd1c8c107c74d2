/** Real stores whose password or token changes before the application gets the new one. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { consul } from 'folkmoot/consul'
import { etcd, type Leading, type Term } from 'folkmoot/etcd'
import { postgres } from 'folkmoot/postgres'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { keptLog } from '../../support/servers/fake-store.ts'
import { assertTermsLast, hasPassed, namesOf, TTL_MS } from '../../support/servers/lost-server.ts'
import { isDefaultVersion } from '../../support/servers/programs.ts'
import { connect, poolOf, type Secret } from './clients.ts'
import { startNode } from './consul/start-node.ts'
import { NEW_SECRET, OLD_SECRET, STORE_KINDS, startGuarded, withoutStore } from './guarded-stores.ts'

/** How late the application gets the new secret. In an extended run, that outlasts the terms. */
const DELAY_MS = IS_FULL_MATRIX ? 30_000 : 6_000
const REFUSED = { code: 'ERR_STORE_REFUSED' }
const WAITING = /refused.*Waiting up to 120 s for new credentials/

/** Leads the names until it resigns. */
function startJobs(t: TestContext, store: Leading, names: readonly string[]) {
  const terms: Term[] = []
  const errors: string[] = []
  const stop = new AbortController()
  t.after(() => stop.abort())
  const work = async (term: Term) => {
    terms.push(term)
    if (!term.signal.aborted) await once(term.signal, 'abort')
  }
  const leads = names.map((name) =>
    store.lead(name, work, { ttl: TTL_MS, signal: stop.signal }).catch((error) => errors.push(String(error))),
  )
  const resign = () => {
    stop.abort()
    return Promise.all(leads)
  }
  return { errors, resign, active: () => terms.filter(({ signal }) => !signal.aborted) }
}

function warnedOf(lines: readonly string[]): Promise<boolean> {
  return eventually(
    () => `a warning in ${lines}`,
    () => lines.some((line) => WAITING.test(line)),
  )
}

describe('a secret that arrives late', { concurrency: 3 }, () => {
  for (const kind of STORE_KINDS)
    test(`ends no call of lead() in ${kind}`, { skip: withoutStore(kind) }, async (t) => {
      const { url, rotate } = await startGuarded(t, kind)
      const library = { etcd, consul, postgres, cluster: await tolerantMember(t, { nodeName: kind }) }
      let secret = OLD_SECRET
      const open = (given: Secret = () => secret) => {
        const { lines, logger } = keptLog()
        return { lines, store: connect(library, kind, url, given, logger) }
      }
      const leadOnce = ({ store }: { store: Leading }) =>
        store.lead('once', () => undefined, { signal: AbortSignal.timeout(60_000) })
      const [first, second, third, idle, plain] = [open(), open(), open(), open(), open(OLD_SECRET)]
      for (const client of [second, third, idle, plain]) await leadOnce(client)
      // In Consul, a standby of one name has a query, and one of five names polls.
      const [name, ...others] = namesOf(6)
      const leader = startJobs(t, first.store, [name, ...others])
      await eventually('the leader has all names', () => leader.active().length === 6)
      const standbys = [startJobs(t, second.store, [name]), startJobs(t, third.store, others)]

      await rotate()
      const isDue = hasPassed(DELAY_MS)
      const newcomer = startJobs(t, idle.store, ['new'])
      const errors = () => [leader, ...standbys, newcomer].flatMap(({ errors }) => errors)
      await assert.rejects(leadOnce(plain), REFUSED, 'a plain value')
      await assert.rejects(leadOnce(open()), REFUSED, 'a function that was never right')
      await eventually('the secret is due', () => isDue() || errors().length > 0)
      assert.deepEqual(errors(), [])
      for (const { lines } of [second, third, idle]) await warnedOf(lines)

      secret = NEW_SECRET
      await eventually('the newcomer leads', () => newcomer.active().length === 1)
      assert.deepEqual(errors(), [])
      await leader.resign()
      const taken = () => standbys.flatMap(({ active }) => active())
      await eventually('the standbys have all names', () => taken().length === 6, { within: 60_000 })
      for (const { write } of taken()) await write({ written: 'yes' })
      assert.ok(idle.lines.some((line) => line.includes('accepts the credentials again')))
      assert.doesNotMatch(idle.lines.join(), new RegExp(OLD_SECRET))
      await Promise.all([...standbys, newcomer].map(({ resign }) => resign()))
    })

  test('delays meet(), and is an outage for the seeds of etcd', { skip: withoutStore('etcd') }, async (t) => {
    const { url, rotate } = await startGuarded(t, 'etcd')
    const { lines, logger } = keptLog()
    let secret = OLD_SECRET
    const user = {
      name: 'guarded',
      get password() {
        return secret
      },
    }
    await using store = etcd({ url, user, logger })
    const seeds = store.seeds('web')
    assert.deepEqual(await seeds(), [])
    await rotate()
    await assert.rejects(seeds(), { code: 'ERR_STORE_UNAVAILABLE', message: /authentication failed/ })
    await warnedOf(lines)
    const cluster = await tolerantMember(t, { nodeName: 'meeting' })
    const met = store.meet(cluster, 'web')
    // The first attempt of `meet()` shares this login.
    await assert.rejects(Promise.race([met, seeds()]), { code: 'ERR_STORE_UNAVAILABLE' })
    secret = NEW_SECRET
    await met
    assert.equal((await seeds()).length, 1)
  })

  const newerEtcd = !isDefaultVersion('etcd') && 'since 3.5.28, etcd checks the token of a renewal'
  test('ends no term in etcd by the read of its lock', {
    skip: withoutStore('etcd') || newerEtcd,
  }, async (t) => {
    const { url, rotate } = await startGuarded(t, 'etcd')
    const { lines, logger } = keptLog()
    const leader = startJobs(
      t,
      etcd({ url, user: () => ({ name: 'guarded', password: OLD_SECRET }), logger }),
      ['job'],
    )
    const term = await eventually('the term', () => leader.active().at(0))
    await rotate()
    await warnedOf(lines)
    await assertTermsLast([term], hasPassed(TTL_MS))
  })

  test('passes the lock of etcd on if the leader cannot write', { skip: withoutStore('etcd') }, async (t) => {
    const { url, rotate } = await startGuarded(t, 'etcd')
    const { logger } = keptLog()
    const user = { name: 'guarded', password: OLD_SECRET }
    const leaders = [
      startJobs(t, etcd({ url, user, logger }), ['plain']),
      startJobs(t, etcd({ url, user: () => user, logger }), ['function']),
    ]
    const terms = () => leaders.flatMap(({ active }) => active())
    await eventually('both terms', () => terms().length === 2)
    await rotate()
    // The program of the guide catches the errors of its writes.
    const writes = terms().map(({ write }) => write({ written: 'no' }).catch(() => undefined))
    const updated = etcd({ url, user: { ...user, password: NEW_SECRET }, logger })
    const standby = startJobs(t, updated, ['plain', 'function'])
    await eventually('the standby has both names', () => standby.active().length === 2, { within: 60_000 })
    assert.deepEqual(terms(), [])
    await Promise.all([...writes, standby.resign()])
  })

  test("delays Consul's registration", { skip: withoutStore('consul') }, async (t) => {
    const { url, rotate } = await startGuarded(t, 'consul')
    const { lines, logger } = keptLog()
    const cluster = await startNode(t, 'web-1')
    await cluster.join([new URL(url).hostname])
    const file = join(folderOf(t), 'token')
    writeFileSync(file, `${OLD_SECRET}\n`)
    process.env.CONSUL_HTTP_TOKEN_FILE = file
    const node = consul(cluster, { url, logger })
    delete process.env.CONSUL_HTTP_TOKEN_FILE
    await node.registered()
    await rotate()
    const changed = node.setServices([{ name: 'shop' }])
    await Promise.race([changed, eventually('the outage', () => node.state === 'unreachable')])
    await warnedOf(lines)
    writeFileSync(file, `${NEW_SECRET}\n`)
    await changed
    const services = await fetch(`${url}/v1/catalog/services`, { headers: { 'x-consul-token': NEW_SECRET } })
    assert.ok('shop' in Object(await services.json()))
  })

  test('delays the first lead() on a pool that the application has used', {
    skip: withoutStore('postgres'),
  }, async (t) => {
    const { url, rotate } = await startGuarded(t, 'postgres')
    let secret = OLD_SECRET
    const [usedBefore, usedAfter] = [poolOf(url, () => secret), poolOf(url, () => secret)]
    await usedBefore.query('SELECT 1')
    const clients = [usedBefore, usedAfter].map((pool) => {
      const { lines, logger } = keptLog()
      return { lines, store: postgres(pool, { logger }) }
    })
    await usedAfter.query('SELECT 1')
    await rotate()
    const led = Promise.all(clients.map(({ store }) => store.lead('job', () => 'led')))
    for (const { lines } of clients) await Promise.race([led, warnedOf(lines)])
    secret = NEW_SECRET
    assert.deepEqual(await led, ['led', 'led'])
  })
})

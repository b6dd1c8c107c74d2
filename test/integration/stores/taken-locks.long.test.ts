/** Each way in which an operator can take a lock away from its leader, with real servers. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import type { Cluster } from 'folkmoot'
import { consul } from 'folkmoot/consul'
import { etcd, type Leading, type Term } from 'folkmoot/etcd'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { ConsulAgent } from '../../support/servers/consul-server.ts'
import { EtcdServer } from '../../support/servers/etcd-server.ts'
import { keptLog } from '../../support/servers/fake-store.ts'
import { campaign, TTL_MS } from '../../support/servers/lost-server.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { without } from '../../support/servers/programs.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { open } from './postgres/stores.ts'

const CHANGED = /the lock was deleted or overwritten/
const ENDED = /the store has ended the session/
/** The tests only wait for timers, so all run at once. */
const TOGETHER = { concurrency: true }

interface Removal {
  readonly name: string
  takeAway(): Promise<unknown>
  readonly reason: RegExp
  /** The manual recommends it, since the terms do not overlap. */
  readonly isSafe?: boolean
  /** What the operator must do before anyone can lead again. */
  repair?(): Promise<unknown>
}

/** The jobs do not write, so only the term itself can notice the loss. */
async function assertReplaced(t: TestContext, connect: () => Leading, removal: Removal): Promise<void> {
  const { name, takeAway, reason, isSafe = false, repair } = removal
  const terms: Term[] = []
  const active = () => terms.filter(({ signal }) => !signal.aborted)
  let mostLeaders = 0
  const work = async (term: Term) => {
    terms.push(term)
    mostLeaders = Math.max(mostLeaders, active().length)
    if (!term.signal.aborted) await once(term.signal, 'abort')
  }
  const stop = new AbortController()
  t.after(() => stop.abort())
  const lead = () => connect().lead(name, work, { ttl: TTL_MS, signal: stop.signal })
  const leads = [lead()]
  const first = await eventually('the first term', () => terms.at(0))
  leads.push(lead())
  const ended = Promise.allSettled(leads)

  await takeAway()
  const takenAt = performance.now()
  // The unit tests check the bound of one `ttl`, which a busy machine can miss.
  await eventually('the term ends', () => first.signal.aborted, { within: 2 * TTL_MS })
  t.diagnostic(`the term ended after ${Math.round(performance.now() - takenAt)} ms`)
  assert.equal(first.signal.reason.code, 'ERR_TERM_OVER')
  assert.match(first.signal.reason.message, reason)
  await repair?.()
  const next = await eventually('the next term', () => active().at(0), { within: 60_000 })
  await next.write({ [`written/${name}`]: 'yes' })
  assert.equal(active().length, 1)
  if (isSafe) assert.equal(mostLeaders, 1)
  stop.abort()
  await ended
}

describe('a lock that is taken away', TOGETHER, () => {
  describe('in etcd', { ...TOGETHER, skip: without('etcd') }, () => {
    const scope = suiteScope()
    const { lines, logger } = keptLog()
    let server: EtcdServer
    before(async () => {
      server = await EtcdServer.start(scope)
    })
    const connect = () => etcd({ url: server.url, logger })
    const run = (command: string) => server.run(...command.split(' '))

    for (const [name, command, isSafe] of [
      ['deleted', 'del /folkmoot/lead/deleted', false],
      ['prefix/job', 'del --prefix /folkmoot/lead/prefix/', false],
      ['changed', 'put --ignore-lease /folkmoot/lead/changed failover', true],
    ] as const)
      test(`by ${command}`, (t) =>
        assertReplaced(t, connect, { name, takeAway: () => run(command), reason: CHANGED, isSafe }))

    test('by a put without a lease, which blocks the name until the operator follows the warning', (t) => {
      const key = '/folkmoot/lead/overwritten'
      const repair = async () => {
        await eventually('the warning', () => lines.some((line) => line.includes(`delete the key "${key}"`)))
        await run(`del ${key}`)
      }
      const takeAway = () => run(`put ${key} failover`)
      return assertReplaced(t, connect, { name: 'overwritten', takeAway, reason: CHANGED, repair })
    })

    test('by a put, which the next write does not mistake for its own', async (t) => {
      const { terms, resign } = await campaign(t, connect(), ['writing'], { ttl: 600_000 })
      const { write } = await eventually('the term', () => terms.at(0))
      await run('put --ignore-lease /folkmoot/lead/writing failover')
      await assert.rejects(write({ lost: 'yes' }), { code: 'ERR_TERM_OVER' })
      await resign()
    })

    test('by revoking the lease', (t) => {
      const takeAway = async () => {
        const fields = await run('get /folkmoot/lead/revoked --write-out=fields')
        const [, lease] = /"Lease" : (\d+)/.exec(fields) ?? assert.fail(fields)
        await run(`lease revoke ${BigInt(lease).toString(16)}`)
      }
      return assertReplaced(t, connect, { name: 'revoked', takeAway, reason: ENDED })
    })

    test('by restoring a backup', async (t) => {
      const own = await EtcdServer.start(t)
      const backup = join(folderOf(t), 'backup.db')
      await own.run('snapshot', 'save', backup)
      const takeAway = async () => {
        const { hostname } = new URL(own.url)
        const peer = `http://${hostname}:2380`
        await own.server.kill()
        rmSync(own.server.folder, { recursive: true })
        const member = [
          `--name=${hostname}`,
          `--initial-cluster=${hostname}=${peer}`,
          `--initial-advertise-peer-urls=${peer}`,
        ]
        await own.run('snapshot', 'restore', backup, `--data-dir=${own.server.folder}`, ...member)
        own.server.restart()
      }
      // A slow restore outlasts the term.
      const reason = /ended the session|not renewed/
      await assertReplaced(t, () => etcd({ url: own.url, logger }), { name: 'job', takeAway, reason })
    })
  })

  describe('in Consul', { ...TOGETHER, skip: without('consul') }, () => {
    const scope = suiteScope()
    const { logger } = keptLog()
    let agent: ConsulAgent
    let cluster: Cluster
    before(async () => {
      agent = await ConsulAgent.start(scope)
      cluster = await tolerantMember(scope)
    })
    const connect = () => consul(cluster, { url: agent.url, logger })
    const sessionOf = async (name: string) =>
      String(Object(await agent.get(`/v1/kv/folkmoot/lead/${name}`))[0].Session)
    const send = async (method: string, path: string, body?: string) => {
      const response = await fetch(`${agent.url}/v1/${path}`, { method, body: body ?? null })
      assert.equal(await response.json(), true)
    }

    for (const [way, removal] of Object.entries<Removal>({
      'deleting the key': {
        name: 'deleted',
        takeAway: () => send('DELETE', 'kv/folkmoot/lead/deleted'),
        reason: CHANGED,
      },
      'deleting its prefix': {
        name: 'prefix/job',
        takeAway: () => send('DELETE', 'kv/folkmoot/lead/prefix/?recurse'),
        reason: CHANGED,
      },
      'releasing the key': {
        name: 'released',
        takeAway: async () => send('PUT', `kv/folkmoot/lead/released?release=${await sessionOf('released')}`),
        reason: CHANGED,
      },
      'overwriting the key': {
        name: 'changed',
        takeAway: () => agent.run('kv', 'put', 'folkmoot/lead/changed', 'failover'),
        reason: CHANGED,
        isSafe: true,
      },
      'destroying the session': {
        name: 'destroyed',
        takeAway: async () => send('PUT', `session/destroy/${await sessionOf('destroyed')}`),
        reason: ENDED,
        isSafe: true,
      },
    }))
      test(`by ${way}`, (t) => assertReplaced(t, connect, removal))

    test('by deregistering the node', (t) =>
      // With several addresses, the sessions belong to a node that the other tests do not use.
      assertReplaced(t, () => consul(cluster, { url: [agent.url, agent.url], logger }), {
        name: 'deregistered',
        takeAway: () => send('PUT', 'catalog/deregister', '{ "Node": "folkmoot-leaders" }'),
        reason: ENDED,
        isSafe: true,
      }))

    test('by restoring a backup', async (t) => {
      const own = await ConsulAgent.start(t)
      await own.hasHealth('server', 'passing')
      const backup = join(folderOf(t), 'backup.snap')
      await own.run('snapshot', 'save', backup)
      const takeAway = () => own.run('snapshot', 'restore', backup)
      const reason = /ended the session|deleted or overwritten/
      await assertReplaced(t, () => consul(cluster, { url: own.url, logger }), {
        name: 'job',
        takeAway,
        reason,
      })
    })
  })

  describe('in PostgreSQL', { ...TOGETHER, skip: WITHOUT_POSTGRES }, () => {
    const scope = suiteScope()
    let server: PostgresServer
    before(async () => {
      server = await PostgresServer.start(scope)
    })

    for (const [table, statement, isSafe] of [
      ['deleted', `DELETE FROM deleted WHERE name = 'job'`, false],
      ['released', `UPDATE released SET holder = NULL WHERE name = 'job'`, false],
      ['dropped', 'DROP TABLE dropped', false],
      ['changed', `UPDATE changed SET holder = 'failover' WHERE name = 'job'`, true],
    ] as const)
      test(`by ${statement}`, (t) => {
        const connect = () => open(t, server.url(), {}, { table }).store
        const takeAway = () => sql(server.url(), statement)
        return assertReplaced(t, connect, { name: 'job', takeAway, reason: ENDED, isSafe })
      })

    test('by restoring a backup', async (t) => {
      const connect = () => open(t, server.url(), {}, { table: 'restored' }).store
      await connect().lead('job', () => undefined)
      const backup = join(folderOf(t), 'backup.dump')
      const run = (tool: string, ...args: string[]) =>
        promisify(execFile)(tool, [`--dbname=${server.url()}`, ...args])
      await run('pg_dump', '--table=restored', '--format=custom', `--file=${backup}`)
      const takeAway = () => run('pg_restore', '--clean', '--single-transaction', backup)
      await assertReplaced(t, connect, { name: 'job', takeAway, reason: ENDED })
    })
  })
})

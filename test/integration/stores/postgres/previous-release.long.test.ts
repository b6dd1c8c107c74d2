/** Processes of the previous release and of this version compete for one name. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import { eventually } from '../../../support/eventually.ts'
import { wallClock } from '../../../support/processes/child-process.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../../support/released.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { type Scope, without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { LEAD_KEY, type SeenTerm } from '../../../support/servers/store-program.ts'

/** After a leave, only a released lock lets the next process lead during the test. */
const TTL_MS = { leave: 600_000, kill: 4_000 }
const ENDINGS = ['leave', 'leave', 'kill'] as const

/** Each leader is followed by one of the other version, after a leave or a kill. Returns the last token. */
async function compete(t: Scope, kind: 'etcd' | 'postgres', url: string, onFirstTerm?: () => unknown) {
  const library = pathToFileURL(join(releasedFolder(), 'lib')).href
  const start = async (turn: number) => {
    const member = await StoreMember.start(t)
    await member.call('start', { bind: '127.0.0.1:0', threads: 'none' })
    if (turn % 2 === 0) await member.call('useReleased', library, kind, url)
    else await (kind === 'etcd' ? member.call('useEtcd', { url }) : member.call('usePostgres', url))
    await member.call('leadFrom', 'job', TTL_MS[ENDINGS.at(turn) ?? 'leave'])
    return member
  }
  const writes = (member: StoreMember, count: number) => {
    let seen: readonly SeenTerm[] = []
    const find = async () => {
      seen = await member.call('terms')
      return seen.find(({ writes }) => writes >= count)
    }
    return eventually(() => `${count} writes in ${inspect(seen)}`, find)
  }
  const terms: SeenTerm[] = []
  let leader = await start(0)
  await writes(leader, 1)
  await onFirstTerm?.()
  for (const [i, ending] of ENDINGS.entries()) {
    // A process that starts earlier could take the name before this one does.
    await writes(leader, 1)
    const next = await start(i + 1)
    // The other process polls meanwhile.
    await writes(leader, (await writes(leader, 1)).writes + 10)
    if (ending === 'leave') await leader.call('end', 'leave')
    const seen = await leader.call('terms')
    terms.push(...seen.map((term) => ({ ...term, endedAt: term.endedAt || wallClock() })))
    await leader.kill()
    leader = next
  }
  const last = await writes(leader, 1)
  for (const [i, term] of terms.entries()) {
    const next = terms[i + 1] ?? last
    assert.ok(term.token < next.token && term.endedAt <= next.begunAt, `term ${i}`)
  }
  return last.token
}

describe(`with ${PREVIOUS_RELEASE}, one process leads at a time`, {
  skip: withoutReleased,
  concurrency: 2,
}, () => {
  test('in its table outside public, whose tokens and data stay', { skip: WITHOUT_POSTGRES }, async (t) => {
    const url = (await PostgresServer.start(t)).url()
    await sql(url, `CREATE SCHEMA app; ALTER ROLE postgres SET search_path = first, app, public`)
    const ahead = 2n ** 62n
    const token = await compete(t, 'postgres', url, () =>
      sql(
        url,
        `CREATE SCHEMA first; UPDATE app.folkmoot_leases SET token = ${ahead}, data = data || '{"old":"1"}'`,
      ),
    )
    assert.equal(token, ahead + 3n)
    assert.deepEqual(await sql(url, 'SELECT data FROM app.folkmoot_leases'), [
      { data: { old: '1', [LEAD_KEY]: String(token) } },
    ])
    const tables = await sql(url, `SELECT schemaname FROM pg_tables WHERE tablename = 'folkmoot_leases'`)
    assert.deepEqual(tables, [{ schemaname: 'app' }])
  })

  test('in etcd', { skip: without('etcd') }, async (t) => {
    await compete(t, 'etcd', (await EtcdServer.start(t)).url)
  })
})

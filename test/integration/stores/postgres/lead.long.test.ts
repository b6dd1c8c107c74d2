/**
 * `lead()` with a real PostgreSQL, while leaders are killed, paused and cut off and the database
 * crashes. A trigger that records each write is the judge.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { LEAD_KEY } from '../../../support/servers/store-program.ts'
import { MIGRATION } from './migration.ts'

/** An extended run uses the default, for which the guide gives the times. */
const TTL_MS = IS_FULL_MATRIX ? 10_000 : 4_000

const JUDGE = `
  CREATE TABLE written (id serial, token bigint);
  CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO written (token) VALUES ((NEW.data ->> '${LEAD_KEY}')::bigint); RETURN NEW; END $$;
  CREATE TRIGGER record AFTER UPDATE OF data ON folkmoot_leases FOR EACH ROW EXECUTE FUNCTION record()`

describe('one process leads at a time, whatever fails', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  for (const way of IS_FULL_MATRIX ? ['directly', 'through PgBouncer'] : ['through PgBouncer'])
    test(way, async (t) => {
      const server = await PostgresServer.start(t)
      const ask = (text: string) => sql(server.url(), text)
      await ask(`${MIGRATION} ${JUDGE}`)
      const url = way === 'directly' ? server.url() : await server.pooler('postgres')
      const start = async (nodeName: string) => {
        const [member, relay] = await Promise.all([StoreMember.start(t), relayTo(t, url)])
        await member.call('start', { nodeName, bind: '127.0.0.1:0', threads: 'none' })
        await member.call('usePostgres', relay.url)
        await member.call('leadFrom', 'job', TTL_MS)
        return { member, relay }
      }
      const running = new Set(await Promise.all(['a', 'b', 'c'].map(start)))
      const written = async () =>
        (await ask('SELECT token FROM written ORDER BY id')).map(({ token }) => BigInt(String(token)))
      /** The process that writes, once its term is later than this one. */
      const next = async (what: string, before: bigint) => {
        const from = performance.now()
        const token = await eventually(`a leader after ${what}`, async () =>
          (await written()).findLast((token) => token > before),
        )
        t.diagnostic(`${what}: next write after ${((performance.now() - from) / 1_000).toFixed(1)} s`)
        for (const process of running) {
          const term = async () => (await process.member.call('terms')).find((term) => term.token === token)
          const ended = () => eventually('the term ends', async () => (await term())?.endedAt || undefined)
          if ((await term()) !== undefined) return { ...process, process, token, ended }
        }
        throw new Error(`nobody has the token ${token}`)
      }

      const first = await next('the start', 0n)
      running.delete(first.process)
      await first.member.kill()

      const second = await next('a kill', first.token)
      second.member.signal('SIGSTOP')
      running.delete(second.process)
      const third = await next('a pause', second.token)
      running.add(second.process)
      second.member.signal('SIGCONT')
      await second.ended()

      third.relay.isCut = true
      const fourth = await next('a partition', third.token)
      await third.ended()
      third.relay.isCut = false

      const leaving = fourth.member.call('end', 'leave')
      const fifth = await next('a leave', fourth.token)
      await leaving

      await server.crash()
      await fifth.ended()
      await server.restart()
      await next('a restart of the database', fifth.token)

      const tokens = await written()
      assert.deepEqual(
        tokens,
        tokens.toSorted((a, b) => Number(a - b)),
        'a former term has written',
      )
    })
})

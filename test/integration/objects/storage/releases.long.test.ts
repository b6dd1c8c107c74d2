/** States in a real PostgreSQL outlive their code, and the edits of an operator. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { HOUR_MS, reservations } from '../../../simulator/objects/releases/alarm-cases.ts'
import { testStoredService } from '../../../simulator/objects/releases/cases.ts'
import { editable } from '../../../simulator/objects/releases/initial-cases.ts'
import { inCents, inEuros } from '../../../simulator/objects/releases/migration-cases.ts'
import { testStoredMistakes } from '../../../simulator/objects/releases/mistake-cases.ts'
import { KIND, Service } from '../../../simulator/objects/releases/service.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { storageAt } from './wallets.ts'

const IDLE_TIMEOUT_MS = 500

let startedMembers = 0

function serviceAt(t: TestContext, url: string): Service {
  const log: string[] = []
  // A busy machine also causes warnings of the member itself.
  const note = (line: string): void => void (line.startsWith('objects') && log.push(line))
  const running = new Set<Cluster>()
  // The members must end before the pool of their storage.
  t.after(() => Promise.all(Array.from(running, (cluster) => cluster.shutdown())))
  return new Service({
    log,
    setup: { storage: storageAt(t, url), idleTimeout: IDLE_TIMEOUT_MS },
    async start(program) {
      const cluster = await tolerantMember(t, {
        nodeName: `member-${++startedMembers}`,
        seeds: Array.from(running, addressOf),
        leavePropagateDelay: 10,
        // A member keeps gossiping to a peer that has left, and another test could get its port.
        bind: `${freshIp()}:0`,
        logger: { debug() {}, info() {}, warn: note, error: note },
      })
      running.add(cluster)
      program(cluster)
      return cluster
    },
    end: (cluster) => running.delete(cluster),
    run: (work) => work,
    until: async (what, holds) => void (await eventually(what, holds, { every: 20 })),
  })
}

describe('on PostgreSQL', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  async function start(t: TestContext) {
    const url = server.url(await server.database())
    const update = (key: string, change: string) =>
      sql(url, `UPDATE folkmoot_objects SET ${change} WHERE key = '${key}'`)
    return { url, update, service: serviceAt(t, url) }
  }

  for (const register of [testStoredService, testStoredMistakes])
    register(async (t) => (await start(t)).service)

  describe('an operator', { concurrency: 1 }, () => {
    test('makes an alarm earlier with an UPDATE of the state', async (t) => {
      const ended: string[] = []
      const { service, update } = await start(t)
      const seats = await service.deploy(reservations(HOUR_MS, ended))
      await service.all((key) => seats.get(key).reserve(), ['untouched', 'edited'])
      await service.idle()
      await update('edited', `state = jsonb_set(state::jsonb, '{reservedAt}', '1')::json`)
      await service.all((key) => seats.get(key).read(), ['untouched', 'edited'])
      await service.until('a reservation ends', () => ended.length > 0)
      assert.deepEqual(ended, ['edited'])
    })

    test('sees the alarm that a migration has postponed', async (t) => {
      const { service, url } = await start(t)
      const reservedAt = await service.run(
        (await service.deploy(reservations(HOUR_MS, []))).get('a').reserve(),
      )
      const seats = await service.deploy((cluster, setup) =>
        objects(cluster, KIND, {
          ...setup,
          initial: { endsAt: 0 },
          migrations: [
            { id: 'first', from: { reservedAt: 0 }, to: (old) => ({ endsAt: old.reservedAt + 2 * HOUR_MS }) },
          ],
          methods: { read: (seat) => seat.endsAt },
          alarmAt: (seat) => seat.endsAt,
          alarm: () => assert.fail('it is not due'),
        }),
      )
      await seats.get('a').read()
      assert.deepEqual(await sql(url, 'SELECT alarm_at FROM folkmoot_objects'), [
        { alarm_at: new Date(reservedAt + 2 * HOUR_MS) },
      ])
    })

    test('queries each state in its current shape, without the notes of Folkmoot', async (t) => {
      const { service, url } = await start(t)
      const first = await service.deploy(inEuros)
      await service.all((key) => first.get(key).add(7), ['a', 'b'])
      await (await service.deploy(inCents)).get('a').read()
      assert.deepEqual(await sql(url, 'SELECT state, bytes FROM folkmoot_objects ORDER BY key'), [
        { state: { cents: 700 }, bytes: null },
        { state: { balance: 7 }, bytes: null },
      ])
    })

    test('edits converted rows, which neither repeats their migration nor fills them again', async (t) => {
      const initial = { amount: 0, coupon: 10, todo: { card: true, invite: true }, at: new Date(0) }
      const converted = { amount: 500, todo: initial.todo, at: initial.at }
      const edits: Record<string, [change: string, state: object]> = {
        untouched: ['key = key', converted],
        corrected: [`state = jsonb_set(state::jsonb, '{amount}', '7')::json`, { ...converted, amount: 7 }],
        reordered: ['state = state::jsonb::json, types = types::jsonb::json', converted],
        shortened: [
          `state = (state::jsonb #- '{todo,card}')::json`,
          { ...converted, todo: { invite: true } },
        ],
        replaced: [
          `state = '{"amount": 7, "at": "2026-01-01"}', types = (types::jsonb - 'values' - 'types')::json`,
          { amount: 7, at: '2026-01-01' },
        ],
        'replaced, with its types': [
          `state = '{"amount": 7, "at": "1970-01-01T00:00:00.005Z"}'`,
          { amount: 7, at: new Date(5) },
        ],
      }
      const keys = Object.keys(edits)
      const { service, update } = await start(t)
      const first = await service.deploy(editable(initial))
      await service.all((key) => first.get(key).set(['amount'], 5), keys)
      await service.all((key) => first.get(key).remove('coupon'), keys)
      const second = await service.deploy((cluster, setup) =>
        objects(cluster, KIND, {
          ...setup,
          initial,
          migrations: [{ id: 'first', from: initial, to: (old) => ({ ...old, amount: old.amount * 100 }) }],
          methods: { read: (state) => state },
        }),
      )
      await service.all((key) => second.get(key).read(), keys)
      await service.idle()
      for (const [key, [change, state]] of Object.entries(edits)) {
        await update(key, change)
        assert.deepEqual(await second.get(key).read(), state, key)
      }
      const rolledBack = await service.deploy(editable(initial))
      await service.expectNewer((key) => rolledBack.get(key).read(), keys)
    })
  })
})

/** Instances of a shop that start without their storage, or are killed, with a real PostgreSQL. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, DETECTING, folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { kill } from '../../../support/processes/child-process.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { keysOf, PATIENT, sumOf } from '../instance.ts'
import { startShop } from './shop.ts'
import type { Wallets } from './shop-program.ts'
import { BONUS, balancesAt, each, startHolder, storageAt } from './wallets.ts'

describe('instances of a shop', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const newUrl = async () => server.url(await server.database())

  test('one without the storage takes no keys, says why, and loses no deposit', async (t) => {
    const url = await newUrl()
    const keys = keysOf(60, '지갑')
    const right = await startShop(t, url)
    assert.deepEqual(await right.calls.call('callAll', keys, 'deposit', 100), [100])
    const wrong = await startShop(t, undefined, [right.address])
    for (const { calls } of [right, wrong])
      await eventually('both hold the kind', async () => (await calls.call('metric', 'holders')) === 2)
    let balance = 100
    const deposit = async (): Promise<void> => {
      for (const { calls } of [right, wrong])
        assert.deepEqual(await calls.call('callAll', keys, 'deposit', 1), [++balance])
    }
    await eventually('it has warned', async () => {
      await deposit()
      return /"wallets".*no keys.*storage/.test(await wrong.calls.call('warnings'))
    })
    await deposit()
    assert.deepEqual(await wrong.calls.call('callAll', keys, 'pid'), [right.child.pid])
    assert.equal(await wrong.calls.call('drain'), 'done')
    assert.deepEqual(await balancesAt(url), each(keys, balance))
  })

  test('declared calls run through kills and an UPDATE, and an undeclared one never runs twice', async (t) => {
    const url = await newUrl()
    const runsFile = join(folderOf(t), 'runs')
    const gateway = await startMember(t, { ...DETECTING, nodeName: 'gateway' })
    const wallets = objects<Wallets>(gateway, 'wallets', { idempotent: ['balance', 'book'] })
    const start = () => startShop(t, url, [addressOf(gateway)], runsFile)
    const shops = await Promise.all([start(), start(), start()])
    const loops = keysOf(36, '지갑').map((key, i) => ({
      key,
      method: (['book', 'balance', 'tip'] as const)[i % 3],
      confirmed: 0,
      ended: 0,
    }))
    const failures: { method: string; id: number; mayHaveRun: unknown; message: string }[] = []
    const tips: number[] = []
    let [lastId, isRunning] = [0, true]
    t.after(() => (isRunning = false))
    // A read checks only a row that exists.
    await Promise.all(loops.map(({ key }) => wallets.get(key, PATIENT).deposit(1_000)))
    const load = loops.map(async (loop) => {
      const { key, method } = loop
      for (; isRunning; loop.ended++) {
        const id = ++lastId
        if (method === 'tip') tips.push(id)
        try {
          await wallets.get(key, PATIENT)[method](id)
          loop.confirmed += 1
        } catch (error) {
          failures.push({ method, id, mayHaveRun: Object(error).mayHaveRun, message: String(error) })
        }
      }
    })
    /** No call meets two faults. */
    const untilEachHasGoneOn = (): Promise<unknown> => {
      const counts = loops.map(({ ended }) => ended)
      return eventually('each loop has gone on', () => loops.every(({ ended }, i) => ended >= counts[i] + 2))
    }
    const pidsOf = (method: string) =>
      Promise.all(
        loops.flatMap((loop) => (loop.method === method ? wallets.get(loop.key, PATIENT).pid() : [])),
      )

    for (let round = 0; round < 2; round++) {
      await untilEachHasGoneOn()
      const [booking, tipping] = [await pidsOf('book'), await pidsOf('tip')]
      const shareOf = (pid?: number): number =>
        Math.min(...[booking, tipping].map((pids) => pids.filter((one) => one === pid).length))
      shops.sort((a, b) => shareOf(b.child.pid) - shareOf(a.child.pid))
      await kill(shops[0].child)
      shops[0] = await start()
    }
    await untilEachHasGoneOn()
    const repeatsOfKills = await sumOf(gateway, 'repeats')
    await sql(
      url,
      `UPDATE folkmoot_objects SET state = jsonb_set(state::jsonb, '{balance}', to_jsonb((state ->> 'balance')::int + 5000))::json`,
    )
    await untilEachHasGoneOn()
    isRunning = false
    await Promise.all(load)

    assert.deepEqual(
      failures.filter(({ method }) => method !== 'tip'),
      [],
    )
    assert.ok(repeatsOfKills > 0)
    assert.ok((await sumOf(gateway, 'repeats')) > repeatsOfKills)
    assert.ok(failures.length > 0)
    for (const { message } of failures) assert.match(message, /wallets.*tip|tip.*wallets/)
    const runs = new Map<number, number>()
    for (const id of readFileSync(runsFile, 'utf8').split('\n').map(Number))
      runs.set(id, (runs.get(id) ?? 0) + 1)
    assert.deepEqual(
      tips.filter((id) => Number(runs.get(id)) > 1),
      [],
    )
    assert.deepEqual(
      failures.filter(({ id, mayHaveRun }) => runs.has(id) && mayHaveRun !== true),
      [],
    )
    const balances = await balancesAt(url)
    for (const { key, method, confirmed, ended } of loops) {
      const added = Number(balances[key]) - 6_000
      if (method === 'tip')
        assert.ok(added >= confirmed && added <= ended, `${key}: ${added} of ${confirmed}`)
      else assert.equal(added, method === 'book' ? confirmed : 0, key)
    }
  })

  test('one keeps its storage and its alarms when another member of its process has stopped', async (t) => {
    const storage = storageAt(t, await newUrl())
    const first = await startHolder(t, storage)
    const second = await startHolder(t, storage, { seed: first.cluster })
    await second.until('holders', 2)
    await first.wallet.planBonus(Date.now() + 3_600_000)
    assert.equal(await first.stop(), 'done')
    const state = '{"balance":1,"bonusAt":1}'
    await storage.write(
      'wallets',
      [{ key: '새 지갑', expectedVersion: undefined, state, alarm: 1 }],
      randomUUID(),
    )
    await eventually('the poll has found the alarm', () => second.rung.includes('새 지갑'))
    assert.equal(await second.wallets.get('새 지갑', PATIENT).balance(), 1 + BONUS)
  })
})

/** The rules of "A transfer between two wallets" that need days, in virtual time. `bank.long.test.ts` has the faults. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Cluster } from 'folkmoot'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import { programFolder } from '../../support/local.ts'
import { writeRecipes } from './programs.ts'

const DAY_MS = 86_400_000
const folder = programFolder()
writeRecipes('object-recipes.md', folder)
const { bank } = await import(pathToFileURL(join(folder, 'bank.mjs')).href)

/** 민지 has 100 cents. Each function lets time pass until its result is there. */
async function openBank(t: TestContext) {
  const storage = memoryStorage()
  const banks: unknown[] = []
  const failures: unknown[] = []
  function program(cluster: Cluster): void {
    cluster.on('handler-failed', ({ error }) => failures.push(error))
    banks.push(bank(cluster, storage))
  }
  const sim = await simulate({ nodes: 1, program })
  t.after(() => sim.end())
  const current = () => Object(banks.at(-1))
  const book = (name: string, id: string, cents: number, expiresAt = Date.now() + DAY_MS) =>
    sim.settled(current().wallets.get(name).book(id, cents, expiresAt))
  await book('민지', 'deposit', 100)
  return {
    sim,
    storage,
    failures,
    book,
    transfer: (id: string, order: object) =>
      sim.settled(current().transfer(id, { from: '민지', to: 'ada', cents: 30, ...order })),
    balances: () =>
      sim.settled(Promise.all(['민지', 'ada'].map((name) => current().wallets.get(name).balance()))),
    stateOf: async (kind: string, key: string) =>
      Object((await sim.settled(storage.read(kind, [key], true)))[0]).state,
    /** A process that is stopped costs no CPU time. */
    async stopFor(ms: number) {
      sim.nodes[0].kill()
      await sim.advance(ms)
      await sim.nodes[0].restart()
      await sim.advance('20s')
    },
  }
}

test('refuses an invalid order before it debits anything', async (t) => {
  const { transfer, balances } = await openBank(t)
  for (const order of [
    { cents: -30 },
    { cents: 0.5 },
    { cents: '30' },
    { to: '' },
    { to: '한'.repeat(90) },
    { from: 7 },
  ])
    await assert.rejects(transfer('one', order), { code: 'INVALID' })
  assert.deepEqual(await balances(), [100, 0])
})

test('makes a repeated booking once, and repeats its first result', async (t) => {
  const { book, balances } = await openBank(t)
  const both = async () => [await book('민지', 'small', -60), await book('민지', 'large', -500)]
  assert.deepEqual(await both(), [true, false])
  await book('민지', 'salary', 1_000)
  assert.deepEqual(await both(), [true, false])
  assert.deepEqual(await balances(), [1_040, 0])
})

test('repeats the first outcome of an ID for a day, and then forgets its IDs', async (t) => {
  const { transfer, balances, book, stopFor, stateOf } = await openBank(t)
  const both = async () => [await transfer('small', {}), await transfer('large', { cents: 500 })]
  assert.deepEqual(await both(), ['done', 'refused'])
  await stopFor(DAY_MS - 60_000)
  await book('민지', 'salary', 1_000)
  assert.deepEqual(await both(), ['done', 'refused'])
  assert.deepEqual(await balances(), [1_070, 30])

  await stopFor(60_000)
  assert.equal(await stateOf('transfers', 'small'), undefined)
  assert.deepEqual(await both(), ['done', 'done'])
  assert.deepEqual(await balances(), [540, 560])
  assert.equal((await stateOf('wallets', '민지')).match(/isBooked/g).length, 3)
})

test('books nothing for a transfer that could not finish in a day, and reports it', async (t) => {
  const { sim, storage, transfer, balances, stopFor, failures } = await openBank(t)
  const write = storage.write.bind(storage)
  const refusing = t.mock.method(storage, 'write', (...[kind, changes, version]: Parameters<typeof write>) =>
    changes[0].key === 'ada' ? Promise.resolve([new Error('refused')]) : write(kind, changes, version),
  )
  assert.equal(await transfer('one', {}), 'pending')
  sim.nodes[0].kill()
  refusing.mock.restore()
  await stopFor(DAY_MS)
  assert.match(String(failures.at(-1)), /has expired, and may have been made already/)
  assert.deepEqual(await balances(), [70, 0])
})

test('needs about 90 bytes for each ID', async (t) => {
  const { book, stateOf } = await openBank(t)
  const before = (await stateOf('wallets', '민지')).length
  for (let i = 0; i < 10; i++) await book('민지', `${randomUUID()} out`, -1)
  const bytes = ((await stateOf('wallets', '민지')).length - before) / 10
  assert.ok(bytes > 85 && bytes <= 90, `${bytes}`)
})

/** A state gets each property of `initial` once, at any depth, and a state that was accepted opens again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { KEYS, KIND, type Setup, type StartService } from './service.ts'

type Data = Record<string, unknown>

function parentOf(state: object, path: readonly string[]): Data {
  return Object(path.slice(0, -1).reduce((part, name) => Reflect.get(part, name), state))
}

/** A release with this `initial`, whose methods can make any change. */
export const editable = (initial: object) => (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial,
    methods: {
      read: (state) => state,
      set(state, path: string[], value: unknown) {
        parentOf(state, path)[path[path.length - 1]] = value
      },
      remove: (state, ...path: string[]) => delete parentOf(state, path)[path[path.length - 1]],
      removeAndThrow(state, ...path: string[]): void {
        delete parentOf(state, path)[path[path.length - 1]]
        throw new Error('declined')
      },
      reset() {
        this.forget()
      },
    },
  })

export function testInitial(start: StartService): void {
  test('redeems a deleted coupon only once, through an idle close and a deploy', async (t) => {
    const initial: { balance: number; coupon?: number } = { balance: 0, coupon: 10 }
    const release = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial,
        methods: {
          redeem(account) {
            account.balance += account.coupon ?? 0
            delete account.coupon
            return account.balance
          },
        },
      })
    const service = await start(t)
    const first = await service.deploy(release)
    await service.expect((key) => first.get(key).redeem(), 10)
    await service.idle()
    await service.expect((key) => first.get(key).redeem(), 10)
    const second = await service.deploy(release)
    await service.expect((key) => second.get(key).redeem(), 10)
    assert.deepEqual(service.log, [])
  })

  test('keeps the deletions of each key apart, until that key is forgotten', async (t) => {
    const initial = { 쿠폰: 10, todo: { card: true, invite: true } }
    const service = await start(t)
    const first = await service.deploy(editable(initial))
    await service.run(first.get('a').remove('쿠폰'))
    await service.run(first.get('b').remove('todo', 'card'))
    const second = await service.deploy(editable({ ...initial, level: 1 }))
    assert.deepEqual(await service.all((key) => second.get(key).read(), ['a', 'b']), [
      { todo: { card: true, invite: true }, level: 1 },
      { 쿠폰: 10, todo: { invite: true }, level: 1 },
    ])
    await service.all((key) => second.get(key).reset(), ['a', 'b'])
    await service.expect((key) => second.get(key).read(), { ...initial, level: 1 }, ['a', 'b'])
  })

  test('keeps an object shared between two new properties, but not between two keys', async (t) => {
    const service = await start(t)
    const first = await service.deploy(editable({ level: 1 }))
    await service.all((key) => first.get(key).set(['level'], 2), ['a', 'b'])
    const team = { score: 0 }
    const second = await service.deploy(editable({ level: 1, home: team, leader: team }))
    await service.run(second.get('a').set(['home', 'score'], 3))
    assert.deepEqual(await service.all((key) => second.get(key).read(), ['a', 'b']), [
      { level: 2, home: { score: 3 }, leader: { score: 3 } },
      { level: 2, home: { score: 0 }, leader: { score: 0 } },
    ])
  })

  test('counts with a nested property that a release has added', async (t) => {
    const service = await start(t)
    const first = await service.deploy(editable({ stats: { wins: 0 } }))
    await service.all((key) => first.get(key).set(['stats', 'wins'], 3))
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { stats: { wins: 0, losses: 0, recent: { days: [new Date(5)] } } },
        methods: {
          lose({ stats }) {
            stats.losses += 1
            stats.recent.days.push(new Date(6))
            return stats
          },
        },
      }),
    )
    const stats = { wins: 3, losses: 1, recent: { days: [new Date(5), new Date(6)] } }
    await service.expect((key) => second.get(key).lose(), stats)
    assert.deepEqual(service.log, [])
  })

  test('does not add a property again after a rollback, if the later release has deleted it', async (t) => {
    const older = editable({ visits: 0, perks: {} })
    const newer = editable({ visits: 0, coupon: 10, perks: { gift: 1, trial: 1 } })
    const service = await start(t)
    const first = await service.deploy(older)
    await service.all((key) => first.get(key).set(['visits'], 1))
    const second = await service.deploy(newer)
    await service.all((key) => second.get(key).remove('coupon'))
    await service.all((key) => second.get(key).remove('perks', 'gift'))
    const rolledBack = await service.deploy(older)
    await service.all((key) => rolledBack.get(key).set(['visits'], 2))
    const last = await service.deploy(newer)
    await service.expect((key) => last.get(key).read(), { visits: 2, perks: { trial: 1 } })
    assert.deepEqual(service.log, [])
  })

  test('adds a nested property again, if a former release has replaced its parent', async (t) => {
    const [older, newer] = [editable({ round: { moves: 0 } }), editable({ round: { moves: 0, hints: 3 } })]
    const service = await start(t)
    const first = await service.deploy(newer)
    await service.all((key) => first.get(key).set(['round', 'hints'], 2))
    const rolledBack = await service.deploy(older)
    await service.all((key) => rolledBack.get(key).set(['round'], { moves: 1 }))
    const last = await service.deploy(newer)
    await service.expect((key) => last.get(key).read(), { round: { moves: 1, hints: 3 } })
  })

  test('takes a release that drops one property and adds another, and its rollback', async (t) => {
    const [older, newer] = [editable({ likes: 0 }), editable({ stars: 0 })]
    const service = await start(t)
    const first = await service.deploy(older)
    await service.all((key) => first.get(key).set(['likes'], 7))
    const second = await service.deploy(newer)
    await service.expect((key) => second.get(key).read(), { likes: 7, stars: 0 })
    await service.all((key) => second.get(key).set(['stars'], 2))
    const rolledBack = await service.deploy(older)
    await service.expect((key) => rolledBack.get(key).read(), { likes: 7, stars: 2 })
    assert.deepEqual(service.log, [])
  })

  test('fills no other variant, no replaced value and no element', async (t) => {
    const initial = { plan: { type: 'free', daysLeft: 14 }, address: { city: '' }, items: [{ count: 1 }] }
    const changed = { plan: { type: 'paid' }, address: null, items: [{}] }
    const service = await start(t)
    const first = await service.deploy(editable(initial))
    for (const [name, value] of Object.entries(changed)) await service.run(first.get('a').set([name], value))
    const second = await service.deploy(editable({ ...initial, address: { city: '', zip: '' } }))
    assert.deepEqual(await service.run(second.get('a').read()), changed)
  })

  test('undoes a call to the filled state, with its earlier deletions', async (t) => {
    const service = await start(t)
    const first = await service.deploy(editable({ coupon: 10, stats: {} }))
    await service.run(first.get('a').remove('coupon'))
    const second = await service.deploy(editable({ coupon: 10, stats: { wins: 0 } }))
    const account = second.get('a')
    await assert.rejects(service.run(account.removeAndThrow('stats', 'wins')), /declined/)
    assert.deepEqual(await service.run(account.read()), { stats: { wins: 0 } })
    await service.idle()
    assert.deepEqual(await service.run(account.read()), { stats: { wins: 0 } })
  })

  test('remembers the deletions among 1,000 properties', async (t) => {
    const seatsOf = (from: number, until: number) =>
      Object.fromEntries(Array.from({ length: until - from }, (_, i) => [`좌석 ${from + i}`, 'free']))
    const service = await start(t)
    const first = await service.deploy(editable({ seats: seatsOf(0, 1_000) }))
    for (const seat of ['좌석 0', '좌석 1']) await service.run(first.get('a').remove('seats', seat))
    const second = await service.deploy(editable({ seats: seatsOf(0, 1_002) }))
    assert.deepEqual(await service.run(second.get('a').read()), { seats: seatsOf(2, 1_002) })
  })

  test('opens a state with the names of Object.prototype after a release has added a Set', async (t) => {
    const answers = JSON.parse(
      '{ "constructor": "가", "prototype": { "a": 1 }, "__proto__": { "isAdmin": true } }',
    )
    const service = await start(t)
    const first = await service.deploy(editable({ answers: {} }))
    await service.all((key) => first.get(key).set(['answers'], answers))
    const second = await service.deploy(editable({ answers: {}, readers: new Set() }))
    await service.expect((key) => second.get(key).read(), { answers, readers: new Set() })
    await service.all((key) => second.get(key).set(['answers', '__proto__', 'at'], new Date(5)))
    await service.all((key) => second.get(key).set(['answers', 'constructor'], new Map([[1, 2n]])))
    await service.idle()
    const { answers: reopened } = Object(await service.run(second.get(KEYS[0]).read()))
    assert.deepEqual(Object.entries(reopened), [
      ['constructor', new Map([[1, 2n]])],
      ['prototype', { a: 1 }],
      ['__proto__', { isAdmin: true, at: new Date(5) }],
    ])
    assert.equal(Object.getPrototypeOf(reopened), Object.prototype)
    assert.deepEqual(Object.keys(Object.prototype), [])
  })

  test('adds and deletes properties with the names of Object.prototype like any others', async (t) => {
    const added = JSON.parse(
      '{ "constructor": { "a": 1 }, "toString": 2, "__proto__": { "b": 3 }, "a.b": 4 }',
    )
    const service = await start(t)
    const first = await service.deploy(editable({ visits: 0, names: {} }))
    await service.run(first.get('a').set(['visits'], 1))
    const second = await service.deploy(editable({ visits: 0, names: added }))
    assert.deepEqual(await service.run(second.get('a').read()), { visits: 1, names: added })
    for (const name of Object.keys(added)) await service.run(second.get('a').remove('names', name))
    await service.idle()
    assert.deepEqual(await service.run(second.get('a').read()), { visits: 1, names: {} })
    assert.deepEqual(Object.keys(Object.prototype), [])
  })

  test('keeps objects without a prototype through an undo, an idle close and a deploy', async (t) => {
    const dictionary = (): Record<string, number> => Object.create(null)
    const release = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { total: dictionary(), pages: [] as Record<string, number>[] },
        methods: {
          addPage: ({ pages }) => pages.push(dictionary()),
          count: ({ total, pages }, word: string) =>
            [total, ...pages].map((counts) => (counts[word] = (counts[word] ?? 0) + 1)),
          fail({ total }): void {
            total.lost = 1
            throw new Error('declined')
          },
        },
      })
    const service = await start(t)
    const first = (await service.deploy(release)).get('a')
    await service.run(first.addPage())
    assert.deepEqual(await service.run(first.count('constructor')), [1, 1])
    await assert.rejects(service.run(first.fail()), /declined/)
    assert.deepEqual(await service.run(first.count('toString')), [1, 1])
    await service.idle()
    assert.deepEqual(await service.run(first.count('__proto__')), [1, 1])
    const second = (await service.deploy(release)).get('a')
    assert.deepEqual(await service.run(second.count('valueOf')), [1, 1])
    assert.deepEqual(await service.run(second.count('__proto__')), [2, 2])
  })
}

export function testStoredInitial(start: StartService): void {
  test('fills only the top level of a row without an outline, and each property only once', async (t) => {
    const service = await start(t)
    await service.store('a', '{"todo":{"invite":true}}')
    const accounts = await service.deploy(editable({ coupon: 10, todo: { card: true, invite: true } }))
    assert.deepEqual(await service.run(accounts.get('a').read()), { coupon: 10, todo: { invite: true } })
    await service.run(accounts.get('a').remove('coupon'))
    await service.idle()
    assert.deepEqual(await service.run(accounts.get('a').read()), { todo: { invite: true } })
  })

  test('writes no row for a read, neither of a filled state nor of an unknown key', async (t) => {
    const service = await start(t)
    await service.store('imported', '{"stats":{"wins":2}}')
    const first = await service.deploy(editable({ stats: { wins: 0 } }))
    await service.run(first.get('changed').set(['stats', 'wins'], 1))
    const keys = ['imported', 'changed', 'unknown']
    const before = await service.rows(keys)
    const second = await service.deploy(editable({ stats: { wins: 0, losses: 0 }, level: 1 }))
    await service.all((key) => second.get(key).read(), keys)
    await service.idle()
    assert.deepEqual(await service.rows(keys), before)
  })
}

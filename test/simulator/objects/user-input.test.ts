/** Names and bodies as users can send them, in methods that use them without a check. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspect } from 'node:util'
import type { Methods } from 'folkmoot/objects'
import fc from '../../support/fast-check.ts'
import { type Auction, Auctions, MODES } from './auctions.ts'
import { KEYS } from './scene.ts'

const INVALID = { code: 'ERR_INVALID_ARGUMENT' }
const IDLE_TIMEOUT_MS = 2_000
/** None ends with a backslash: after such a key, `JSON.parse()` of Node.js 24 misreads others that have an escape. */
const NAMES = [
  ...['__proto__', '__proto__', 'constructor', 'prototype', 'toJSON', 'toString', 'hasOwnProperty', 'then'],
  ...['', '0', 'a.b', 'a\\.b', '"', '\0', '\x1e', '\x7f5', '\ud83d', '한글'],
]
const PROTOTYPES = [Object, Map, Date].map(({ prototype }): unknown => prototype).concat(null)

const roomOf = (state: Auction) => {
  state.note ??= { players: {}, settings: {}, list: [], byName: Object.create(null), map: new Map() }
  return Object(state.note)
}

const CHANGES = {
  join: (state, name) => (roomOf(state).players[name] = { since: new Date(5) }),
  put: (state, name, body) => (roomOf(state).players[name] = body),
  putAtTop: (state, name, body) => (Object(state)[name] = body),
  putInList: (state, name, body) => (roomOf(state).list[name === '__proto__' ? name : 0] = body),
  putInDictionary: (state, name, body) => (roomOf(state).byName[name] = { body, at: new Date(6) }),
  putInMap: (state, name, body) => roomOf(state).map.set(name, body),
  assign: (state, _, body) => Object.assign(roomOf(state).settings, body),
  spread: (state, _, body) => (roomOf(state).settings = { ...roomOf(state).settings, ...Object(body) }),
  share: (state, name) => (roomOf(state).current = roomOf(state).byName[name]),
  remove: (state, name) => delete roomOf(state).players[name],
} satisfies Record<string, (state: Auction, name: string, body: unknown) => unknown>

type Change = [how: keyof typeof CHANGES, name: string, body: unknown]

/** Unlike a result, it shows prototypes and the order of keys. */
const textOf = (state: unknown) => inspect(state, { depth: null, breakLength: Number.POSITIVE_INFINITY })

const METHODS = {
  change(state, [how, name, body]: Change, throws = false) {
    CHANGES[how](state, name, body)
    if (throws) throw new RangeError('half done')
  },
  text: (state) => textOf(state),
} satisfies Methods<Auction>

function isPlain(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return true
  const prototypes = Array.isArray(value) ? [Array.prototype] : PROTOTYPES
  const parts = value instanceof Map ? [...value.values()] : Object.values(value)
  return prototypes.includes(Object.getPrototypeOf(value)) && parts.every(isPlain)
}

/** What plain JavaScript makes of the changes. */
function stateAfter(changes: readonly Change[]): Auction {
  const state = { top: 0 }
  for (const [how, name, body] of changes) CHANGES[how](state, name, structuredClone(body))
  return state
}

const names = fc.constantFrom(...NAMES)
const { body: bodies } = fc.letrec((tie) => ({
  body: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(names, fc.constantFrom(null, 7, true)),
    fc.array(tie('body'), { maxLength: 2 }),
    // As `JSON.parse()` does, this makes `__proto__` an own property.
    fc.array(fc.tuple(names, tie('body')), { maxLength: 3 }).map(Object.fromEntries),
  ),
}))
const steps = fc.record({
  key: fc.constantFrom('__proto__', 'constructor', ...KEYS.slice(0, 6)),
  change: fc.tuple(fc.constantFrom(...(Object.keys(CHANGES) as Change[0][])), names, bodies),
  throws: fc.constantFrom(false, false, false, true),
})

for (const mode of MODES)
  describe(mode, () => {
    test('refuses and undoes an assignment to __proto__, and keeps all states through a close', async (t) => {
      const service = await Auctions.start(t, mode, { methods: METHODS })
      const ada: Change = ['join', 'ada', null]
      await service.all(KEYS, (key) => service.kind.get(key).change(ada))
      await assert.rejects(service.run(service.kind.get(KEYS[0]).change(['join', '__proto__', null])), {
        ...INVALID,
        message: /state\.note\.players is .*__proto__/,
      })
      await service.advance('65s')
      assert.equal(await service.scene.metric('objects.open'), 0)
      for (const state of await service.all(KEYS, (key) => service.kind.get(key).read()))
        assert.deepEqual(state, structuredClone(stateAfter([ada])))
    })

    test('agrees with plain JavaScript about random names and bodies, through undos, closes and moves', async (t) => {
      const service = await Auctions.start(t, mode, { methods: METHODS, idleTimeout: IDLE_TIMEOUT_MS })
      const histories = new Map<string, Change[]>()
      const seen = { accepted: 0, refused: 0, thrown: 0 }

      async function check(key: string): Promise<void> {
        const state = stateAfter(histories.get(key) ?? [])
        assert.equal(await service.kind.get(key).text(), textOf(state))
        assert.deepEqual(await service.kind.get(key).read(), structuredClone(state))
      }

      for (const [i, { key, change, throws }] of fc.sample(steps, 400).entries()) {
        const history = [...(histories.get(key) ?? []), change]
        const outcome = throws ? 'thrown' : isPlain(stateAfter(history)) ? 'accepted' : 'refused'
        const call = service.run(service.kind.get(key).change(change, throws))
        if (outcome === 'accepted') await call.then(() => histories.set(key, history))
        else await assert.rejects(call, throws ? { message: 'half done' } : INVALID, textOf(change))
        seen[outcome] += 1
        await service.run(check(key))
        if (i % 50 !== 49) continue
        if (i % 200 === 199) await service.deploy()
        else await service.advance(3 * IDLE_TIMEOUT_MS)
        assert.equal(await service.scene.metric('objects.open'), 0)
        await service.all([...histories.keys()], check)
      }
      for (const [name, count] of Object.entries(seen)) assert.ok(count > 5, `${name}: ${count}`)
      assert.deepEqual(Object.keys(Object.prototype), [])
    })
  })

/** All but the first are also names in the stored annotations. */
const VOTERS = ['eve', 'values', 'referentialEqualities', 'withoutPrototype', 'migrations', 'ids', 'initial']
const BALLOTS = { 'an object': { weight: 1 }, 'a primitive': true, 'a list': ['set'], 'a Date': new Date(5) }

for (const mode of MODES)
  for (const [name, ballot] of Object.entries(BALLOTS))
    test(`harms no other key when a method puts ${name} on Object.prototype, ${mode}`, async (t) => {
      const methods = {
        vote(this: unknown, state, option: string, voter: string, given: unknown) {
          const { players } = roomOf(state)
          players[option] ??= {}
          players[option][voter] = given
        },
        text: METHODS.text,
      } satisfies Methods<Auction>
      const service = await Auctions.start(t, mode, { methods, idleTimeout: IDLE_TIMEOUT_MS })
      const keys = KEYS.slice(0, 4)
      const expected = { top: 0 }
      const vote = async (voter: string): Promise<void> => {
        methods.vote(expected, '차', voter, { at: new Date(1) })
        await service.all(keys, (key) => service.kind.get(key).vote('차', voter, { at: new Date(1) }))
      }
      const check = async (): Promise<void> => {
        for (const text of await service.all(keys, (key) => service.kind.get(key).text()))
          assert.equal(text, textOf(expected))
      }
      await vote('ann')
      try {
        for (const voter of VOTERS)
          await service.run(service.kind.get('other').vote('__proto__', voter, ballot))
        assert.deepEqual(Object.keys(Object.prototype), VOTERS)
        await vote('bob')
        await service.all(keys, (key) => assert.rejects(service.kind.get(key).addAndThrow(), /half done/))
        await vote('cy')
        await check()
        await service.advance(3 * IDLE_TIMEOUT_MS)
        await vote('dan')
        assert.deepEqual(await service.run(service.kind.get('plain').note({ tags: {} })), { tags: {} })
      } finally {
        for (const voter of VOTERS) Reflect.deleteProperty(Object.prototype, voter)
      }
      await service.deploy()
      await check()
    })

test('keeps the last accepted state of an object that cannot be encoded when it closes', async (t) => {
  const toJSON = () => assert.fail('the session is closed')
  const load = (state: Auction) => void Object.assign(state, { note: Object.assign(['차'], { toJSON }) })
  const service = await Auctions.start(t, 'in memory', { methods: { load } })
  await service.all(KEYS, (key) => service.kind.get(key).load())
  await service.deploy()
  for (const state of await service.all(KEYS, (key) => service.kind.get(key).read()))
    assert.deepEqual(state, { top: 0, note: ['차'] })
})

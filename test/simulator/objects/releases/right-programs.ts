/** Programs that use migrations correctly. No check for a mistake may refuse them, or change their result. */

/** A state of any shape. */
export type Data = ReturnType<typeof JSON.parse>

interface Migration {
  readonly id: string
  readonly from: unknown
  to(state: Data): Data
}

export interface Release {
  readonly sort: 'initial' | 'keep'
  /** The state of a new key. */
  readonly first: unknown
  readonly migrations: Migration[]
}

/** A deploy, a change of the state, or the text of a stored row. */
export type Step = Release | ((state: Data) => unknown) | string
export type Program = readonly [...steps: Step[], expected: object]

const migration = (id: string, from: unknown, to: Migration['to']): Migration => ({ id, from, to })
const withInitial = (first: unknown, ...migrations: Migration[]): Release => ({
  sort: 'initial',
  first,
  migrations,
})
const withKeep = (first: unknown, ...migrations: Migration[]): Release => ({
  sort: 'keep',
  first,
  migrations,
})
const inSameShape = (initial: unknown, to: Migration['to']) =>
  withInitial(initial, migration('one', initial, to))
const set = (values: object) => (state: object) => Object.assign(state, values)
const mapped = (record: object, change: (entries: [string, number][]) => [string, number][]) =>
  Object.fromEntries(change(Object.entries(record)))

const toCents = migration('cents', { euros: 0 }, ({ euros, ...rest }) => ({ ...rest, cents: euros * 100 }))
const listed = migration('cents', { euros: 0 }, (old) => ({ cents: old.euros * 100 }))
const toEuros = migration('euros', { cents: 0 }, ({ cents, ...rest }) => ({ ...rest, euros: cents / 100 }))
const toWallet = migration('wallet', { cents: 0 }, ({ cents, ...rest }) => ({ ...rest, wallet: { cents } }))
const dropsOld = migration('cents', { euros: 0, old: 0 }, ({ euros, old, ...rest }) => ({
  ...rest,
  cents: euros * 100,
}))

const seven = [withInitial({ euros: 0 }), set({ euros: 7 })]
const withOptional = (values: object) => [withInitial({ n: 0 }), set({ n: 1, ...values })]
const free = { plan: { type: 'free', days: 14 } }
const paid = [withInitial(free), set({ plan: { type: 'paid', since: 5 } })]
const rates = { held: { EUR: 0 } }
const held = [withInitial(rates), set({ held: { EUR: 1, usd: 2, gbp: 0 } })]
let lastId = 0

export const PROGRAMS: Record<string, Program> = {
  'rename with ...rest': [...seven, withInitial({ cents: 0 }, toCents), { cents: 700 }],
  'rename that lists its properties': [...seven, withInitial({ cents: 0 }, listed), { cents: 700 }],
  'rename in place': [
    ...seven,
    withInitial(
      { cents: 0 },
      migration('cents', { euros: 0 }, (old) => {
        old.cents = old.euros * 100
        delete old.euros
        return old
      }),
    ),
    { cents: 700 },
  ],
  'rename that leaves the former name': [
    ...seven,
    withInitial(
      { cents: 0 },
      migration('cents', { euros: 0 }, (old) => ({ ...old, cents: old.euros * 100 })),
    ),
    { euros: 7, cents: 700 },
  ],
  'swap of two names': [
    withInitial({ a: 0, b: 0 }),
    set({ a: 1, b: 2 }),
    inSameShape({ a: 0, b: 0 }, ({ a, b }) => ({ a: b, b: a })),
    { a: 2, b: 1 },
  ],
  'move into an object': [
    withInitial({ cents: 0 }),
    set({ cents: 5 }),
    withInitial({ wallet: { cents: 0, fee: 1 } }, toWallet),
    { wallet: { cents: 5, fee: 1 } },
  ],
  'move out of an object': [
    withInitial({ w: { c: 0, d: 0 } }),
    set({ w: { c: 5, d: 6, opt: 1 } }),
    withInitial(
      { c: 0, w: { d: 0 } },
      migration('up', { w: { c: 0, d: 0 } }, ({ w: { c, ...w }, ...rest }) => ({ ...rest, c, w })),
    ),
    { c: 5, w: { d: 6, opt: 1 } },
  ],
  'move of the whole state': [
    ...withOptional({ opt: 2 }),
    withInitial(
      { profile: { n: 0 } },
      migration('wrap', { n: 0 }, (old) => ({ profile: old })),
    ),
    { profile: { n: 1, opt: 2 } },
  ],
  'new unit under the same name': [
    ...seven,
    inSameShape({ euros: 0 }, (old) => ({ ...old, euros: old.euros * 100 })),
    { euros: 700 },
  ],
  'new type under the same name': [
    withInitial({ at: 0 }),
    set({ at: 5 }),
    withInitial(
      { at: new Date(0) },
      migration('date', { at: 0 }, (old) => ({ ...old, at: new Date(old.at) })),
    ),
    { at: new Date(5) },
  ],
  'split of a property': [
    withInitial({ name: '' }),
    set({ name: 'A B' }),
    withInitial(
      { first: '', last: '' },
      migration('split', { name: '' }, ({ name, ...rest }) => ({
        ...rest,
        first: name.split(' ')[0],
        last: name.split(' ')[1] ?? '',
      })),
    ),
    { first: 'A', last: 'B' },
  ],
  'made-up ID': [
    ...seven,
    withInitial(
      { euros: 0, id: '' },
      migration('id', { euros: 0 }, (old) => ({ ...old, id: `id ${++lastId}` })),
    ),
    (state: Data) => set({ id: state.id.slice(0, 2) })(state),
    { euros: 7, id: 'id' },
  ],
  'elements of an array': [
    withInitial({ items: [] }),
    set({ items: [{ p: 1, q: 2 }] }),
    inSameShape({ items: [] }, (old) => ({
      ...old,
      items: old.items.map(({ p }: Data) => ({ cents: p * 100 })),
    })),
    { items: [{ cents: 100 }] },
  ],
  'elements of a Map': [
    withInitial({ by: new Map() }),
    set({ by: new Map([[1, { p: 1 }]]) }),
    inSameShape({ by: new Map() }, (old) => {
      for (const one of old.by.values()) one.q = 0
      return old
    }),
    { by: new Map([[1, { p: 1, q: 0 }]]) },
  ],
  'array to Set, as the whole state': [
    withInitial([]),
    (list: Data) => list.push('a'),
    withInitial(
      { items: new Set() },
      migration('set', [], (old) => ({ items: new Set(old) })),
    ),
    { items: new Set(['a']) },
  ],
  'record: converted': [
    withInitial({ by: {} }),
    set({ by: { a: 1 } }),
    inSameShape({ by: {} }, (old) => ({
      ...old,
      by: mapped(old.by, (all) => all.map(([k, v]) => [k, v * 100])),
    })),
    { by: { a: 100 } },
  ],
  'record: emptied': [
    withInitial({ by: {} }),
    set({ by: { a: 1 } }),
    inSameShape({ by: {} }, (old) => ({ ...old, by: {} })),
    { by: {} },
  ],
  'record with a first entry: converted': [
    ...held,
    inSameShape(rates, (old) => ({ held: mapped(old.held, (all) => all.map(([k, v]) => [k, v * 100])) })),
    { held: { EUR: 100, usd: 200, gbp: 0 } },
  ],
  'record with a first entry: filtered and renamed': [
    ...held,
    inSameShape(rates, (old) => ({
      held: mapped(old.held, (all) =>
        all.filter(([k, v]) => v > 0 || k === 'EUR').map(([k, v]) => [k.toUpperCase(), v]),
      ),
    })),
    { held: { EUR: 1, USD: 2 } },
  ],
  'record as the whole state': [
    withInitial({}),
    set({ a: 1, b: 0 }),
    inSameShape({}, (old) => mapped(old, (all) => all.filter(([, v]) => v > 0))),
    { a: 1 },
  ],
  'drop by a migration': [
    withInitial({ n: 0, email: '' }),
    set({ n: 1, email: 'x' }),
    withInitial(
      { n: 0 },
      migration('drop', { n: 0, email: '' }, (old) => ({ n: old.n })),
    ),
    { n: 1 },
  ],
  'drop of an object with an optional part': [
    withInitial({ n: 0, s: { a: 0 } }),
    set({ s: { a: 1, opt: 2 } }),
    withInitial(
      { n: 0 },
      migration('drop', { n: 0, s: { a: 0 } }, ({ s, ...rest }) => rest),
    ),
    { n: 0 },
  ],
  'drop from initial, then ...rest': [
    withInitial({ euros: 0, old: 0 }),
    set({ euros: 7, old: 3 }),
    withInitial({ cents: 0 }, toCents),
    { cents: 700, old: 3 },
  ],
  'drop from initial, then a list': [
    withInitial({ euros: 0, old: 0 }),
    set({ euros: 7, old: 3 }),
    withInitial({ cents: 0 }, listed),
    (state: Data) => delete state.old,
    { cents: 700 },
  ],
  'drop from initial, then a purge': [
    withInitial({ n: 0, old: 0 }),
    set({ old: 3 }),
    inSameShape({ n: 0 }, (old) => {
      delete old.old
      return old
    }),
    { n: 0 },
  ],
  'reset to the default': [
    withInitial({ n: 0, cache: [] }),
    set({ n: 1, cache: [1] }),
    inSameShape({ n: 0, cache: [] }, (old) => ({ ...old, cache: [] })),
    { n: 1, cache: [] },
  ],
  'name reused in the same migration': [
    withInitial({ a: 0 }),
    set({ a: 5 }),
    withInitial(
      { a: '', b: 0 },
      migration('b', { a: 0 }, (old) => ({ ...old, a: '', b: old.a })),
    ),
    { a: '', b: 5 },
  ],
  'name reused by a later migration': [
    ...seven,
    withInitial(
      { cents: 0, euros: '' },
      toCents,
      migration('text', { cents: 0 }, (old) => ({ ...old, euros: `${old.cents / 100}` })),
    ),
    { cents: 700, euros: '7' },
  ],
  'name reused in initial, two migrations later': [
    ...seven,
    withInitial({ wallet: { cents: 0 }, euros: true }, toCents, toWallet),
    { wallet: { cents: 700 }, euros: true },
  ],
  'optional: untouched': [
    ...withOptional({ opt: 2 }),
    inSameShape({ n: 0 }, (old) => ({ ...old, n: 9 })),
    { n: 9, opt: 2 },
  ],
  'optional: converted': [
    ...withOptional({ opt: 2 }),
    inSameShape({ n: 0 }, (old) => ({ ...old, opt: old.opt && old.opt * 100 })),
    { n: 1, opt: 200 },
  ],
  'optional: converted in place': [
    ...withOptional({ opt: 2 }),
    inSameShape({ n: 0 }, (old) => {
      if ('opt' in old) old.opt *= 100
      return old
    }),
    { n: 1, opt: 200 },
  ],
  'optional: converted and now required': [
    ...withOptional({ opt: 2 }),
    withInitial(
      { n: 0, opt: 0 },
      migration('opt', { n: 0 }, (old) => ({ ...old, opt: (old.opt ?? 0) * 100 })),
    ),
    { n: 1, opt: 200 },
  ],
  'optional: gets a default': [
    ...withOptional({ opt: 2 }),
    withInitial(
      { n: 0, opt: 0 },
      migration('opt', { n: 0 }, (old) => ({ opt: 9, ...old })),
    ),
    { n: 1, opt: 2 },
  ],
  'optional: renamed': [
    ...withOptional({ nick: 'a' }),
    inSameShape({ n: 0 }, ({ nick, ...rest }) => ({ ...rest, ...(nick && { alias: nick }) })),
    { n: 1, alias: 'a' },
  ],
  'optional: renamed in a clone': [
    ...withOptional({ nick: 'a' }),
    inSameShape({ n: 0 }, (old) => {
      const next = structuredClone(old)
      if (next.nick) next.alias = next.nick
      delete next.nick
      return next
    }),
    { n: 1, alias: 'a' },
  ],
  'optional: false becomes a tier': [
    ...withOptional({ vip: false }),
    withInitial(
      { n: 0, tier: '' },
      migration('tier', { n: 0 }, (old) => ({ n: old.n, tier: old.vip ? 'gold' : 'basic' })),
    ),
    { n: 1, tier: 'basic' },
  ],
  'union: another variant is converted': [
    ...paid,
    inSameShape(free, (old) => ({
      plan: old.plan.type === 'paid' ? { type: 'pro', start: old.plan.since } : old.plan,
    })),
    { plan: { type: 'pro', start: 5 } },
  ],
  'null that has become an object': [
    withInitial({ card: null }),
    set({ card: { no: 1, cvc: 2 } }),
    inSameShape({ card: null }, (old) => ({ card: old.card && { no: old.card.no } })),
    { card: { no: 1 } },
  ],
  'partial from': [
    withInitial({ euros: 0, email: '' }),
    set({ euros: 7, email: 'x' }),
    withInitial({ cents: 0, email: '' }, toCents),
    { cents: 700, email: 'x' },
  ],
  'partial from, and a redeemed coupon': [
    withInitial({ euros: 0, coupon: 10, to: { do: 1 } }),
    (state: Data) => delete state.coupon && delete state.to.do,
    withInitial({ cents: 0, coupon: 10, to: { do: 1 } }, toCents),
    { cents: 0, to: {} },
  ],
  'rename of a redeemed coupon': [
    withInitial({ n: 0, coupon: 10 }),
    (state: Data) => delete state.coupon,
    withInitial(
      { n: 0, voucher: 10 },
      migration('v', { n: 0, coupon: 10 }, ({ coupon, ...rest }) => ({
        ...rest,
        ...(coupon && { voucher: coupon }),
      })),
    ),
    { n: 0 },
  ],
  'property added before the migration': [
    withInitial({ a: 0 }),
    set({ a: 1 }),
    withInitial(
      { sum: 0 },
      migration('sum', { a: 0, b: 5 }, ({ a, b }) => ({ sum: a + b })),
    ),
    { sum: 6 },
  ],
  'property added after the migration': [
    ...seven,
    withInitial({ cents: 0, level: 1 }, listed),
    { cents: 700, level: 1 },
  ],
  'drop and add, then a rename': [
    withInitial({ a: 0 }),
    set({ a: 1 }),
    withInitial({ cents: 0 }, toCents),
    { a: 1, cents: 0 },
  ],
  'shared object': [
    withInitial({ n: 0, list: [] }),
    (state: Data) => {
      state.current = { x: 1 }
      state.list.push(state.current)
    },
    inSameShape({ n: 0, list: [] }, (old) => ({ ...old, n: 1 })),
    (state: Data) => set({ x: 2 })(state.current),
    { n: 1, list: [{ x: 2 }], current: { x: 2 } },
  ],
  'reserved names': [
    withInitial({ n: 0 }),
    set({ constructor: 1, toString: 2 }),
    inSameShape({ n: 0 }, (old) => ({ ...old, n: 1 })),
    { n: 1, constructor: 1, toString: 2 },
  ],
  'three migrations at once': [
    ...seven,
    withInitial(
      { wallet: { cents: 0 } },
      toCents,
      migration('twice', { cents: 0 }, (old) => ({ cents: old.cents * 2 })),
      toWallet,
    ),
    { wallet: { cents: 1400 } },
  ],
  'inverse, for a converted key': [
    ...seven,
    withInitial({ cents: 0 }, toCents),
    set({ cents: 800 }),
    withInitial({ euros: 0 }, toCents, toEuros),
    { euros: 8 },
  ],
  'inverse, for a dormant key': [...seven, withInitial({ euros: 0 }, toCents, toEuros), { euros: 7 }],
  'inverse, and forward again': [
    ...seven,
    withInitial({ cents: 0 }, toCents),
    set({}),
    withInitial({ euros: 0 }, toCents, toEuros),
    set({}),
    withInitial({ cents: 0 }, toCents, toEuros, { ...toCents, id: 'again' }),
    { cents: 700 },
  ],
  'keep: rename': [
    withKeep({ euros: 0 }),
    set({ euros: 7, opt: 1 }),
    withKeep({ cents: 0 }, toCents),
    { cents: 700, opt: 1 },
  ],
  'keep: drop by destructuring': [
    withKeep({ euros: 0, old: 0 }),
    set({ euros: 7 }),
    withKeep({ cents: 0 }, dropsOld),
    { cents: 700 },
  ],
  'keep: new property': [
    withKeep({ n: 0 }),
    set({ n: 1 }),
    withKeep(
      {},
      migration('tags', { n: 0 }, (old) => ({ ...old, tags: [] })),
    ),
    { n: 1, tags: [] },
  ],
  'keep: text to object': [
    withKeep('a\nb'),
    set({}),
    withKeep(
      {},
      migration('lines', '', (text) => ({ lines: text.split('\n') })),
    ),
    { lines: ['a', 'b'] },
  ],
  'keep to initial': [
    withKeep({ euros: 0 }),
    set({ euros: 7 }),
    withKeep({ cents: 0 }, toCents),
    set({}),
    withInitial({ cents: 0, level: 1 }, toCents),
    { cents: 700, level: 1 },
  ],
  'keep to initial, with a migration': [
    withKeep({ euros: 0 }),
    set({ euros: 7 }),
    withInitial({ cents: 0 }, toCents),
    { cents: 700 },
  ],
  'row of 3.0.0': [
    '{"euros":7,"old":1}',
    withInitial({ cents: 0, level: 1 }, toCents),
    { cents: 700, old: 1, level: 1 },
  ],
  'row of 3.0.0 with a redeemed nested coupon': [
    '{"perks":{"gift":1}}',
    withInitial({ perks: { gift: 1, coupon: 10 } }),
    { perks: { gift: 1 } },
  ],
  'row of 3.0.0 gets a nested property by a migration': [
    '{"s":{"lang":"de"}}',
    withInitial(
      { s: { lang: '', own: true } },
      migration('own', { s: { lang: '' } }, (old) => ({ ...old, s: { ...old.s, own: true } })),
    ),
    { s: { lang: 'de', own: true } },
  ],
  'row of 3.1.0 with only a number': [
    '{"cents":700}\x1e{"migrations":1,"referentialEqualities":[0],"initial":{"cents":0},"types":{"v":1}}',
    withInitial({ wallet: { cents: 0 } }, toCents, toWallet),
    { wallet: { cents: 700 } },
  ],
  'row inserted with its number': [
    '{"cents":700}\x1e{"migrations":1}',
    withInitial({ cents: 0 }, toCents),
    { cents: 700 },
  ],
  'optional value that is read from rest': [
    ...withOptional({ email: 'Ada@example.org' }),
    inSameShape({ n: 0 }, ({ n, ...rest }) => ({ ...rest, n, email: rest.email?.toLowerCase() })),
    { n: 1, email: 'ada@example.org' },
  ],
  'optional values that are read from a clone': [
    ...withOptional({ tags: '가,나', rank: '3' }),
    inSameShape({ n: 0 }, (old) => {
      const next = structuredClone(old)
      return Object.assign(next, { tags: next.tags?.split(',') ?? [], rank: Number(next.rank ?? 0) })
    }),
    { n: 1, tags: ['가', '나'], rank: 3 },
  ],
  'nested optional value that is read from a clone': [
    withInitial({ card: { no: '' } }),
    set({ card: { no: '1', limit: 5 } }),
    inSameShape({ card: { no: '' } }, (old) => {
      const { card } = structuredClone(old)
      return { ...old, card: { ...card, limit: (card.limit ?? 0) * 100 } }
    }),
    { card: { no: '1', limit: 500 } },
  ],
  'optional value that is read from rest, with a random default': [
    ...withOptional({ id: 'MINE' }),
    inSameShape({ n: 0 }, ({ ...rest }) => ({ ...rest, id: rest.id?.toLowerCase() ?? crypto.randomUUID() })),
    { n: 1, id: 'mine' },
  ],
  'optional value that is read from rest, if another value promises it': [
    ...withOptional({ email: 'Ada@example.org' }),
    inSameShape({ n: 0 }, ({ n, ...rest }) => ({ ...rest, n, email: n > 0 ? rest.email.toLowerCase() : '' })),
    { n: 1, email: 'ada@example.org' },
  ],
  'branch that converts to a union': [
    withInitial({ isDone: false, items: [] }),
    set({ isDone: true, items: [1] }),
    withInitial(
      { status: 'open', items: [] },
      migration('status', { isDone: false, items: [] }, ({ isDone, items }) =>
        isDone ? { status: 'closed' } : { status: 'open', items },
      ),
    ),
    { status: 'closed' },
  ],
  'Map that becomes a record': [
    withInitial({ votes: new Map() }),
    set({ votes: new Map([['차', 1]]) }),
    withInitial(
      { votes: {} },
      migration('record', { votes: new Map() }, (old) => ({ votes: Object.fromEntries(old.votes) })),
    ),
    { votes: { 차: 1 } },
  ],
  'null that becomes an object': [
    withInitial({ owner: null }),
    set({ owner: 'ann' }),
    inSameShape({ owner: null }, (old) => ({ owner: { id: old.owner } })),
    { owner: { id: 'ann' } },
  ],
  'Date that becomes null or a text, and Map that is cleared': [
    withInitial({ ranAt: new Date(0), at: new Date(0), index: new Map() }),
    set({ ranAt: new Date(5), index: new Map([[1, 2]]) }),
    inSameShape({ ranAt: new Date(0), at: new Date(0), index: new Map() }, ({ ranAt, at }) => ({
      ranAt: ranAt > 0 ? ranAt : null,
      at: at.toJSON(),
      index: undefined,
    })),
    { ranAt: new Date(5), at: '1970-01-01T00:00:00.000Z', index: undefined },
  ],
  'entry that is emptied after all keys have passed it': [
    ...seven,
    withInitial({ cents: 0 }, toCents),
    set({ note: 'a' }),
    withInitial(
      { wallet: { cents: 0 } },
      migration('cents', {}, (state) => state),
      toWallet,
    ),
    { wallet: { cents: 700 }, note: 'a' },
  ],
}

const round = { round: { moves: 0 } }
const reset = (old: Data) => ({ ...old, round: { moves: 0 } })
const level = (old: Data) => ({ ...old, level: old.xp + 1 })

/** These look exactly like a mistake. The last release but one is refused, and the last has a one-line change. */
export const AMBIGUOUS_PROGRAMS: Record<string, Program> = {
  'keep: drop by a list': [
    withKeep({ euros: 0, old: 0 }),
    set({ euros: 7 }),
    withKeep({ cents: 0 }, { ...dropsOld, to: listed.to }),
    withKeep({ cents: 0 }, dropsOld),
    { cents: 700 },
  ],
  'name reused in initial, right after its migration': [
    ...seven,
    withInitial({ cents: 0, euros: true }, toCents),
    withInitial(
      { cents: 0, euros: true },
      { ...toCents, to: (old: Data) => ({ ...toCents.to(old), euros: true }) },
    ),
    { cents: 700, euros: true },
  ],
  'name dropped from initial, and reused by a migration': [
    withInitial({ xp: 0, level: '' }),
    set({ xp: 4, level: 'a' }),
    withInitial({ xp: 0, level: 1 }, migration('l', { xp: 0 }, level)),
    withInitial({ xp: 0, level: 1 }, migration('l', { xp: 0, level: '' }, level)),
    { xp: 4, level: 5 },
  ],
  'optional value that is read from rest, and converts like its absence': [
    ...withOptional({ isPaid: 'no' }),
    inSameShape({ n: 0 }, ({ ...rest }) => ({ ...rest, isPaid: rest.isPaid === 'yes' })),
    inSameShape({ n: 0 }, ({ isPaid, ...rest }) => ({ ...rest, isPaid: isPaid === 'yes' })),
    { n: 1, isPaid: false },
  ],
  'reset of an object with an optional part': [
    withInitial(round),
    set({ round: { moves: 3, winner: 'a' } }),
    inSameShape(round, reset),
    withInitial(round, migration('one', { round: { moves: 0, winner: undefined } }, reset)),
    round,
  ],
}

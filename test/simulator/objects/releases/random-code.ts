/**
 * The code of a random service, from one release to the next. A feature keeps its meaning, while releases move,
 * scale, wrap and drop its property. They follow the manual: only a new or dropped property has no migration.
 */
import type { Random } from '../../../../src/util/random.ts'

export type State = Record<string, unknown>

export interface Feature {
  readonly id: string
  /** A coupon is deleted when it is redeemed. A field is a counter in each element of an array and a Map. */
  readonly type: 'counter' | 'coupon' | 'field'
  readonly path: readonly string[]
  /** The stored number is this multiple of its meaning. */
  readonly scale: number
}

export interface Code {
  readonly name: string
  readonly features: readonly Feature[]
  readonly migrations: readonly { id: string; from: State; to(state: State): State }[]
}

/** What each counter and coupon is worth at first. */
export const FIRST_VALUE = 5
export const PLANS = { free: { type: 'free', daysLeft: 14 }, paid: { type: 'paid', since: new Date(5) } }
/** Users choose these as names of properties. */
export const WORDS = ['constructor', '__proto__', 'a.b', '낱말']
/** A call replaces this object as a whole, also in a release that lacks some of its properties. */
export const ROUND = 'round'

const PARENTS = [[], [], ['stats'], ['stats', '깊이']]
const CHANGES = ['add', 'add', 'drop', 'swap', 'field', 'rename', 'scale', 'wrap'] as const
export type Change = (typeof CHANGES)[number]

export const FIRST_CODE: Code = {
  name: 'first',
  features: [
    { id: 'a', type: 'counter', path: ['a'], scale: 1 },
    { id: 'b', type: 'counter', path: ['stats', 'b'], scale: 1 },
    { id: 'c', type: 'coupon', path: ['c'], scale: 1 },
    { id: 'd', type: 'coupon', path: ['stats', 'd'], scale: 1 },
  ],
  migrations: [],
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.below(items.length)]
}

export function valueAt(state: State, path: readonly string[]): unknown {
  return path.reduce<unknown>((part, name) => Object(part)[name], state)
}

function setAt(state: State, path: readonly string[], value: unknown): void {
  let parent = state
  for (const name of path.slice(0, -1)) {
    parent[name] ??= {}
    parent = Object(parent[name])
  }
  parent[path[path.length - 1]] = value
}

/** Deletes a property, and returns its value. */
export function takeAt(state: State, path: readonly string[]): unknown {
  const value = valueAt(state, path)
  delete Object(valueAt(state, path.slice(0, -1)))[path[path.length - 1]]
  return value
}

function elementsOf({ list, byNumber }: State): Record<string, number>[] {
  return [...Object(list), ...Object(byNumber).values()]
}

export function initialOf({ features }: Code): State {
  const initial = {
    stats: { 깊이: {} },
    [ROUND]: {},
    plan: { ...PLANS.free },
    words: Object.create(null),
    list: [],
    byNumber: new Map(),
  }
  for (const { type, path, scale } of features)
    if (type !== 'field') setAt(initial, path, FIRST_VALUE * scale)
  return initial
}

/** `fills`: whether the library adds new properties, which it cannot do for a kind with `open`. */
export function nextCode(
  last: Code,
  id: string,
  fills: boolean,
  random: Random,
  changes: readonly Change[] = CHANGES,
): Code {
  const movable = last.features.filter(({ type, path }) => type !== 'field' && path[0] !== ROUND)
  const old = pick(random, movable)
  const change = movable.length < 2 ? 'add' : pick(random, changes)
  const others = last.features.filter((feature) => feature !== old)
  const codeOf = (features: readonly Feature[], convert?: (state: State) => void): Code => {
    const to = (state: State): State => {
      convert?.(state)
      return state
    }
    const added = convert === undefined ? [] : [{ id, from: initialOf(last), to }]
    return { name: `${id} (${change} ${old?.id})`, features, migrations: [...last.migrations, ...added] }
  }
  const moveTo = (path: readonly string[], factor = 1): Code =>
    codeOf([...others, { ...old, path, scale: old.scale * factor }], (state) => {
      const value = takeAt(state, old.path)
      if (old.type === 'counter' || value !== undefined) setAt(state, path, Number(value) * factor)
      // A wrapper without its coupon still exists.
      else if (change === 'wrap') setAt(state, old.path, {})
    })
  const path = [...pick(random, PARENTS), id]
  switch (change) {
    case 'add':
    case 'swap': {
      const type = pick(random, ['counter', 'coupon'] as const)
      const isInRound = fills && type === 'counter' && random.below(2) === 0
      const feature = { id, type, path: isInRound ? [ROUND, id] : path, scale: 1 }
      const add = (state: State): void => setAt(state, feature.path, FIRST_VALUE)
      return codeOf([...(change === 'swap' ? others : last.features), feature], fills ? undefined : add)
    }
    case 'drop':
      return codeOf(others, fills ? undefined : (state) => takeAt(state, old.path))
    case 'field':
      return codeOf([...last.features, { id, type: 'field', path: [], scale: 1 }], (state) => {
        for (const element of elementsOf(state)) element[id] = 0
      })
    case 'rename':
      return moveTo(path)
    case 'scale':
      return moveTo(old.path, 10)
    case 'wrap':
      return moveTo([...old.path, 'value'])
  }
}

export type Command =
  | { readonly name: 'use'; readonly id: string; readonly step: number }
  | { readonly name: 'add element'; readonly isInMap: boolean }
  | { readonly name: 'new round' }
  | { readonly name: 'plan'; readonly plan: keyof typeof PLANS | undefined }
  | { readonly name: 'count word'; readonly word: string }

/** The result of `use` for a feature that the serving release does not have. */
export const UNKNOWN_FEATURE = 'unknown'

export function execute(code: Code, state: State, command: Command): unknown {
  switch (command.name) {
    case 'use': {
      const feature = code.features.find(({ id }) => id === command.id)
      return feature === undefined ? UNKNOWN_FEATURE : use(state, feature, command.step)
    }
    case 'add element': {
      const fields = code.features.filter(({ type }) => type === 'field')
      const element = Object.fromEntries(fields.map(({ id }) => [id, 0]))
      if (command.isInMap) Object(state.byNumber).set(elementsOf(state).length, element)
      else Object(state.list).push(element)
      return elementsOf(state).length
    }
    case 'new round':
      state[ROUND] = initialOf(code)[ROUND]
      return undefined
    case 'plan':
      if (command.plan !== undefined) state.plan = { ...PLANS[command.plan] }
      return state.plan
    case 'count word': {
      const words = Object(state.words)
      words[command.word] = (words[command.word] ?? 0) + 1
      return words[command.word]
    }
  }
}

/** A `step` of 0 only reads. */
function use(state: State, { id, type, path, scale }: Feature, step: number): unknown {
  if (type === 'coupon') return Number((step === 0 ? valueAt(state, path) : takeAt(state, path)) ?? 0) / scale
  if (type === 'field') {
    for (const element of elementsOf(state)) element[id] += step
    return elementsOf(state).reduce((sum, element) => sum + element[id], 0)
  }
  setAt(state, path, Number(valueAt(state, path)) + step * scale)
  return Number(valueAt(state, path)) / scale
}

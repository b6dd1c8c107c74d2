/**
 * Checks that actors and links return to zero: at rest, each of their collections is empty and each count is 0,
 * unless `lasting-state.ts` lists it. A count is a number that its class adds to or subtracts from.
 *
 * The check finds the fields by itself, so it covers new ones too. It needs the test build
 * (`private-fields.mjs`), and finds nothing in a test that runs from source.
 */
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { COUNTED_BY_OTHERS, LASTING_STATE, OWNERS_OF_ENTRIES } from './lasting-state.ts'

type Field = [name: string, value: unknown]
type Collection = unknown[] | Set<unknown> | Map<unknown, unknown>
/** The sizes of collections and the values of counts, by field. */
type Amounts = Map<string, number>

interface ExposedClass {
  name: string
  prototype: object
  privateFieldsOf(object: object): Field[]
}

/** It is no multiple of a protocol's interval, so that the looks do not all fall into a probe. */
const FIRST_PAUSE_MS = 130
const PAUSE_GROWTH = 1.3

const countsByClass = new Map<ExposedClass, Set<string>>()

function exposedClassOf(value: object): ExposedClass | undefined {
  const type = Object.getPrototypeOf(value)?.constructor
  return type?.privateFieldsOf === undefined ? undefined : type
}

/** The class, and its exposed base classes. */
function lineageOf(type: ExposedClass): ExposedClass[] {
  const base = exposedClassOf(type.prototype)
  return base === undefined ? [type] : [type, ...lineageOf(base)]
}

export function fieldsOf(object: object): Field[] {
  const type = exposedClassOf(object)
  const hidden = type === undefined ? [] : lineageOf(type).flatMap((one) => one.privateFieldsOf(object))
  return [...hidden, ...Object.entries(object)]
}

function isCount(type: ExposedClass, field: string): boolean {
  if (COUNTED_BY_OTHERS.has(`${type.name}.${field}`)) return true
  let counts = countsByClass.get(type)
  if (counts === undefined) {
    counts = new Set(
      lineageOf(type)
        .join()
        .match(/(?<=this\.)#?\w+(?= [+-]= |\+\+|--)|(?<=(\+\+|--)this\.)#?\w+/g),
    )
    countsByClass.set(type, counts)
  }
  return counts.has(field)
}

function isCollection(value: unknown): value is Collection {
  return Array.isArray(value) || value instanceof Map || value instanceof Set
}

function amountOf(type: ExposedClass, [field, value]: Field): number {
  if (typeof value === 'number') return isCount(type, field) ? value : 0
  if (Array.isArray(value) || value instanceof ByteBuffer) return value.length
  return value instanceof Map || value instanceof Set ? value.size : 0
}

/** Everything in an actor that is not zero at this moment, and is not lasting state. */
function amountsIn(actor: object, ignored: ReadonlySet<string>): Amounts {
  const found: { name: string; holder: string; amount: number }[] = []
  const lasting: Amounts = new Map()
  const seen = new Set<object>()

  /** `isLasting`: a listed field holds `value`. The components inside a listed collection are checked again. */
  function visit(value: unknown, holder: string, isLasting: boolean): void {
    if (typeof value !== 'object' || value === null || seen.has(value)) return
    seen.add(value)
    const type = exposedClassOf(value)
    if (isCollection(value)) for (const item of value.values()) visit(item, holder, false)
    else if (type !== undefined) visitComponent(value, type, holder, isLasting)
    else if (Object.getPrototypeOf(value) === Object.prototype)
      for (const item of Object.values(value)) visit(item, holder, isLasting)
  }

  function visitComponent(component: object, type: ExposedClass, holder: string, isLasting: boolean): void {
    if (LASTING_STATE.has(type.name) || ignored.has(type.name)) return
    for (const field of fieldsOf(component)) {
      const name = `${type.name}.${field[0]}`
      const amount = amountOf(type, field)
      const isListed = isLasting || LASTING_STATE.has(name) || ignored.has(name)
      if (isListed) lasting.set(name, amount + (lasting.get(name) ?? 0))
      if (isListed || amount === 0) visit(field[1], name, isListed)
      else found.push({ name, holder, amount })
    }
  }

  visit(actor, 'the actor', false)
  const ownedIn = (name: string) =>
    (OWNERS_OF_ENTRIES[name] ?? []).reduce((sum, owner) => sum + (lasting.get(owner) ?? 0), 0)
  return new Map(
    found
      .filter(({ name, amount }) => amount < 0 || amount > ownedIn(name))
      .map(({ name, holder, amount }) => [`${name} (in ${holder})`, amount]),
  )
}

interface Rules {
  limitMs: number
  ignored: ReadonlySet<string>
}

/**
 * Yields pauses until everything in the actors has been zero once. A member never stops probing, so
 * there may be no moment at which all of it is. Returns a description of what is left after `limitMs`.
 */
export function* watchLeftovers(
  actors: ReadonlyMap<string, object>,
  { limitMs, ignored }: Rules,
): Generator<number, string | undefined> {
  let suspects = [...actors].map(([name, actor]) => ({ name, actor, left: amountsIn(actor, ignored) }))
  let pauseMs = FIRST_PAUSE_MS
  for (let waitedMs = 0; ; ) {
    suspects = suspects.filter(({ left }) => left.size > 0)
    if (suspects.length === 0) return undefined
    if (waitedMs >= limitMs) return describe(suspects[0].name, suspects[0].left)
    yield pauseMs
    waitedMs += pauseMs
    pauseMs = Math.round(pauseMs * PAUSE_GROWTH)
    for (const suspect of suspects)
      suspect.left = new Map(
        [...amountsIn(suspect.actor, ignored)].filter(([field]) => suspect.left.has(field)),
      )
  }
}

export function findLeftovers(
  actors: ReadonlyMap<string, object>,
  advance: (milliseconds: number) => void,
  rules: Rules,
): string | undefined {
  const watch = watchLeftovers(actors, rules)
  for (let step = watch.next(); ; step = watch.next()) {
    if (step.done) return step.value
    advance(step.value)
  }
}

function describe(actor: string, left: Amounts): string {
  const fields = [...left].map(([field, amount]) => `${field}: ${amount}`)
  return `${actor} never returns to zero in ${fields.join(', ')}. Fix the leak. If the state is meant to stay, or its field or class was renamed, update test/support/actors/lasting-state.ts`
}

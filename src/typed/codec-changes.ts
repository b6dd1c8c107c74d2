/**
 * Finds values that a codec silently changes: JSON turns a Date into a string, and a Map into an
 * empty object.
 */
import type { SchemaIssue } from '../errors/errors.ts'

/**
 * The first difference between a value before and after a codec; undefined if there is none. A
 * property that is undefined may be missing afterwards, and an instance of a class may have become
 * a plain object with the same properties.
 */
export function codecChange(
  before: unknown,
  after: unknown,
  path: readonly PropertyKey[] = [],
): SchemaIssue | undefined {
  // JSON has no negative zero, so both zeros are equal.
  if (before === after || Object.is(before, after)) return undefined
  if (!isObject(before) || !isObject(after) || typeOf(before) !== typeOf(after))
    return { message: `the codec makes ${describe(after)} of ${describe(before)}`, path }
  const [sent, received] = [entriesOf(before), entriesOf(after)]
  for (const key of new Set([...sent.keys(), ...received.keys()])) {
    const change = codecChange(sent.get(key), received.get(key), [...path, key])
    if (change !== undefined) return change
  }
  return undefined
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

/**
 * `Object` for plain objects and instances of most classes, `Array`, `Date`, `Map`,
 * `Uint8Array` and so on.
 */
function typeOf(value: object): string {
  return Object.prototype.toString.call(value).slice(8, -1)
}

function entriesOf(value: object): ReadonlyMap<string, unknown> {
  if (value instanceof Date || value instanceof RegExp) return new Map([['value', String(value.valueOf())]])
  const isCollection = value instanceof Map || value instanceof Set
  return new Map(Object.entries(isCollection ? [...value] : value))
}

function describe(value: unknown): string {
  if (value === undefined) return 'nothing'
  if (isObject(value)) return `a value of type ${typeOf(value)}`
  return typeof value === 'number' || value === null ? String(value) : `a ${typeof value}`
}

/**
 * Finds values that a codec silently changes: JSON turns a Date into a string, and a Map into an
 * empty object. Values can have 16 MiB, so a path is built only for a difference.
 */
import { types } from 'node:util'
import type { SchemaIssue } from '../errors/errors.ts'

interface Change extends SchemaIssue {
  readonly path: string[]
}

/**
 * The first difference between a value before and after a codec; undefined if there is none. A
 * property that is undefined may be missing afterwards, and an instance of a class may have become
 * a plain object with the same properties.
 */
export function codecChange(before: unknown, after: unknown): Change | undefined {
  // JSON has no negative zero, so both zeros are equal.
  if (before === after || Object.is(before, after)) return undefined
  if (!isObject(before) || !isObject(after) || tagOf(before) !== tagOf(after))
    return { message: `the codec makes ${describe(after)} of ${describe(before)}`, path: [] }
  if (isList(before) && isList(after)) return itemChange(before, after)
  if (isCollection(before) && isCollection(after)) return itemChange([...before], [...after])
  if (ArrayBuffer.isView(before) && ArrayBuffer.isView(after)) return viewChange(before, after)
  return propertyChange(contentOf(before), contentOf(after))
}

function itemChange(before: ArrayLike<unknown>, after: ArrayLike<unknown>): Change | undefined {
  const length = Math.max(before.length, after.length)
  for (let index = 0; index < length; index++) {
    if (before[index] === after[index]) continue
    const change = codecChange(before[index], after[index])
    if (change !== undefined) return below(String(index), change)
  }
  return undefined
}

function viewChange(before: ArrayBufferView, after: ArrayBufferView): Change | undefined {
  if (Buffer.compare(bytesOf(before), bytesOf(after)) === 0) return undefined
  // Different bytes can still be equal numbers, such as the two zeros.
  if (types.isTypedArray(before) && types.isTypedArray(after)) return itemChange(before, after)
  return itemChange(bytesOf(before), bytesOf(after))
}

function propertyChange(before: object, after: object): Change | undefined {
  const [sent, received] = [Object.keys(before), Object.keys(after)]
  let isSameOrder = sent.length === received.length
  for (let index = 0; index < sent.length; index++) {
    const key = sent[index]
    isSameOrder &&= key === received[index]
    const arrived = isSameOrder || Object.hasOwn(after, key) ? Reflect.get(after, key) : undefined
    const change = codecChange(Reflect.get(before, key), arrived)
    if (change !== undefined) return below(key, change)
  }
  if (isSameOrder) return undefined
  for (const key of received) {
    const change = Object.hasOwn(before, key) ? undefined : codecChange(undefined, Reflect.get(after, key))
    if (change !== undefined) return below(key, change)
  }
  return undefined
}

function below(key: string, change: Change): Change {
  change.path.unshift(key)
  return change
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

/** An array without holes or named properties. `Object.keys()` would create a string for each index. */
function isList(value: object): value is readonly unknown[] {
  return Array.isArray(value) && Object.values(value).length === value.length
}

function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength)
}

/** `[object Object]` for plain objects and instances of most classes, `[object Date]` and so on. */
function tagOf(value: object): string {
  return Object.prototype.toString.call(value)
}

function contentOf(value: object): object {
  if (value instanceof Date) return { value: value.getTime() }
  return value instanceof RegExp ? { value: String(value) } : value
}

function isCollection(value: object): value is ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> {
  return value instanceof Map || value instanceof Set
}

function describe(value: unknown): string {
  if (value === undefined) return 'nothing'
  if (isObject(value)) return `a value of type ${tagOf(value).slice(8, -1)}`
  return typeof value === 'number' || value === null ? String(value) : `a ${typeof value}`
}

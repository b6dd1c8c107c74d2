/** Copies the arguments that a call reads after it has returned, so that the caller can reuse them. */
import { types } from 'node:util'

/** The copy of each object so far, which ends cycles. */
type Copies = Map<object, object>

/**
 * A deep copy of plain objects, arrays, bytes, dates, maps and sets. Unlike `structuredClone()`, it
 * keeps functions and other instances, such as an AbortSignal, as they are.
 */
export function copyOf<Value>(value: Value, copies?: Copies): Value
export function copyOf(value: unknown, copies?: Copies): unknown {
  if (typeof value !== 'object' || value === null) return value
  // The slice() of a Buffer would share its memory.
  if (types.isUint8Array(value)) return Uint8Array.prototype.slice.call(value)
  if (types.isDate(value)) return structuredClone(value)
  return copies?.get(value) ?? copyContainer(value, copies ?? new Map())
}

function copyContainer(original: object, copies: Copies): object {
  const copy = emptyLike(original)
  if (copy === undefined) return original
  copies.set(original, copy)
  if (types.isSet(original) && copy instanceof Set)
    for (const item of original) copy.add(copyOf(item, copies))
  if (types.isMap(original) && copy instanceof Map)
    for (const [key, item] of original) copy.set(key, copyOf(item, copies))
  // An assignment would treat the key `__proto__` as the prototype.
  for (const [key, item] of Object.entries(original))
    Object.defineProperty(copy, key, {
      value: copyOf(item, copies),
      enumerable: true,
      writable: true,
      configurable: true,
    })
  return copy
}

/** Undefined for an instance of another class. */
function emptyLike(original: object): object | undefined {
  if (Array.isArray(original)) return new Array(original.length)
  if (types.isSet(original)) return new Set()
  if (types.isMap(original)) return new Map()
  const prototype: object | null = Object.getPrototypeOf(original)
  return prototype === null || Object.getPrototypeOf(prototype) === null
    ? Object.create(prototype)
    : undefined
}

/**
 * Recognizes the usual values, which the built-in codecs return exactly as they were. A sender then
 * need not decode and validate its own payload. Any doubt leaves the value to that full check.
 */

/** Deeper values get the full check. */
const MAX_DEPTH = 16

/** What a codec keeps besides booleans, null, finite numbers, arrays and plain objects. */
export interface Exactness {
  keepsText(text: string): boolean
  readonly keepsDates: boolean
}

/** A codec of the application is not listed, even if it has copied the properties of one of these. */
export const EXACT_CODECS = new WeakMap<object, Exactness>()

/** Whether the codec is known to decode the value as it was before it was encoded. */
export function survives(codec: object, value: unknown): boolean {
  const exactness = EXACT_CODECS.get(codec)
  return exactness !== undefined && isExact(value, exactness, 0)
}

function isExact(value: unknown, codec: Exactness, depth: number): boolean {
  if (typeof value === 'string') return codec.keepsText(value)
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0)
  if (typeof value === 'boolean' || value === null) return true
  if (typeof value !== 'object' || depth === MAX_DEPTH || Symbol.toStringTag in value) return false
  const prototype = Object.getPrototypeOf(value)
  if (Array.isArray(value)) return prototype === Array.prototype && isExactArray(value, codec, depth + 1)
  if (prototype === Object.prototype) return isExactObject(value, codec, depth + 1)
  return codec.keepsDates && prototype === Date.prototype && Number.isFinite(value.valueOf())
}

function isExactArray(items: readonly unknown[], codec: Exactness, depth: number): boolean {
  for (const item of items) if (!isExact(item, codec, depth)) return false
  // A codec omits named properties.
  return Object.values(items).length === items.length && !('toJSON' in items)
}

function isExactObject(object: object, codec: Exactness, depth: number): boolean {
  const values = Object.values(object)
  const names = Object.getOwnPropertyNames(object)
  // A codec omits the properties that are not enumerable.
  if (values.length !== names.length) return false
  for (const name of names) if (isSpecial(name) || !codec.keepsText(name)) return false
  for (const value of values) if (!isExact(value, codec, depth)) return false
  return true
}

/** Encoders and decoders do not treat these names as data. */
function isSpecial(name: string): boolean {
  return name === '__proto__' || name === 'toJSON'
}

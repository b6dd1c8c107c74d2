/**
 * Loaded before each test file. The diff of a failed assertion takes memory in the square of its lines, and outside
 * of the heap: 22 GB for two Buffers of 100 kB. So an assertion about long values names only their first difference.
 */
import assert from 'node:assert/strict'
import { inspect, isDeepStrictEqual } from 'node:util'

const MAX_DIFF_LINES = 2_000
const MAX_SHOWN_CHARS = 200

function isLong(value: unknown): boolean {
  const limits = { depth: null, maxArrayLength: MAX_DIFF_LINES, maxStringLength: null }
  const text = inspect(value, { ...limits, compact: false, customInspect: false })
  return text.split('\n', MAX_DIFF_LINES).length === MAX_DIFF_LINES
}

/** Characters, bytes, items and properties, without a list of all indexes. */
function* keysOf(actual: unknown, expected: unknown): Generator<string | number> {
  const [one, other] = [Object(actual), Object(expected)]
  if (Number.isInteger(one.length) && Number.isInteger(other.length))
    for (let index = 0; index < Math.max(one.length, other.length); index++) yield index
  else yield* Object.keys({ ...one, ...other })
}

function firstDifference(actual: unknown, expected: unknown, path: string, depth = 0): string {
  const show = (value: unknown) => inspect(value).slice(0, MAX_SHOWN_CHARS)
  const hasParts = (value: unknown) =>
    typeof value === 'string' ? value.length > 1 : Object(value) === value
  const partsOf = (value: unknown) =>
    value instanceof Map || value instanceof Set ? [...value] : Object(value)
  // The limit of the depth ends a cycle.
  if (hasParts(actual) && typeof actual === typeof expected && depth < 20) {
    const [one, other] = [partsOf(actual), partsOf(expected)]
    for (const key of keysOf(one, other))
      if (!isDeepStrictEqual(one[key], other[key]))
        return firstDifference(one[key], other[key], `${path}[${JSON.stringify(key)}]`, depth + 1)
  }
  return `${path} is ${show(actual)}, but ${show(expected)} was expected`
}

for (const [name, isEqual] of [
  ['equal', Object.is],
  ['strictEqual', Object.is],
  ['deepEqual', isDeepStrictEqual],
  ['deepStrictEqual', isDeepStrictEqual],
] as const) {
  const original: (actual: unknown, expected: unknown, message?: string | Error) => void = assert[name]
  assert[name] = function compare(actual: unknown, expected: unknown, message?: string | Error): void {
    if (isEqual(actual, expected)) return
    try {
      if (message instanceof Error || ![actual, expected].some(isLong)) original(actual, expected, message)
      else assert.fail(`${message ?? 'Long values differ'}: ${firstDifference(actual, expected, 'actual')}`)
    } catch (error) {
      if (error !== message) Error.captureStackTrace(Object(error), compare)
      throw error
    }
  }
}

/** Variations of a message, for the checks of its receiver. */

const ODD_VALUES: readonly unknown[] = [
  ...[undefined, null, true, 1n, {}, [], [null], new Map(), new Array(2 ** 31)],
  ...[0, -1, 0.5, 2 ** 32, Number.MAX_SAFE_INTEGER, Number.POSITIVE_INFINITY, Number.NaN],
  ...['', '__proto__', '(\ud800', 'x'.repeat(65_536), 'x'.repeat(65_537)],
  ...[new Uint8Array(0), new Uint8Array(65_536)],
]

/** Copies of `value`. In each, one field or item, at any depth, has an odd value. */
export function withEachFieldReplaced(value: object): object[] {
  return Object.entries(value).flatMap(([name, field]) => {
    const isNested = typeof field === 'object' && field !== null && !(field instanceof Uint8Array)
    return [...ODD_VALUES, ...(isNested ? withEachFieldReplaced(field) : [])].map((odd) =>
      Object.assign(Array.isArray(value) ? [] : {}, value, { [name]: odd }),
    )
  })
}

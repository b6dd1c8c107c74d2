/** Variations of a message, as a sender with a bug could write it. */

const ODD_VALUES: readonly unknown[] = [undefined, null, true, 1n, {}, [null], -1, 0.5, Number.NaN, '한글']

/** Copies of `value`. In each, one field or item, at any depth, has an odd value. */
export function withEachFieldReplaced(value: object): object[] {
  return Object.entries(value).flatMap(([name, field]) => {
    const isNested = typeof field === 'object' && field !== null && !(field instanceof Uint8Array)
    return [...ODD_VALUES, ...(isNested ? withEachFieldReplaced(field) : [])].map((odd) =>
      Object.assign(Array.isArray(value) ? [] : {}, value, { [name]: odd }),
    )
  })
}

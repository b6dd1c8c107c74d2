/** False for arrays, maps, dates, errors and boxed values. True for objects of another realm, as in Jest. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** Finds the options that are read when their value is needed, instead of being copied at the call. */

/** Whether the object, or its class, computes this property. */
export function isGetter(object: object | null, name: string): boolean {
  if (object === null) return false
  const property = Object.getOwnPropertyDescriptor(object, name)
  return property === undefined ? isGetter(Object.getPrototypeOf(object), name) : property.get !== undefined
}

/** The arguments that `presence()` and `objects()` have in common. */
import { InvalidArgument } from '../../errors/errors.ts'

/** The name of a presence or of a kind of objects becomes part of a topic, and the value of a metric's label. */
const ADD_ON_NAME = /^[\w.:/-]{1,200}$/

/** Validates the name and the option `tags` of `presence()` or `objects()`, and returns a copy of that filter. */
export function validateAddOn(
  call: string,
  name: unknown,
  tags: unknown,
): { tags: Record<string, string> | undefined } {
  if (typeof name !== 'string' || !ADD_ON_NAME.test(name))
    throw new InvalidArgument(`${call}: the name must have 1 to 200 ASCII letters, digits or any of _.:/-`)
  if (tags === undefined) return { tags }
  if (!isTags(tags)) throw new InvalidArgument(`${call}: tags must be an object of strings`)
  return { tags: { ...tags } }
}

function isTags(tags: unknown): tags is Record<string, string> {
  if (typeof tags !== 'object' || tags === null || Array.isArray(tags)) return false
  return Object.values(tags).every((value) => typeof value === 'string')
}

/** Values as JSON, and as readers get them. */
import { InvalidArgument } from '../errors/errors.ts'
import { encodeSendable } from '../mail/sendable.ts'
import { asIssue, type SchemaResult, type StandardSchema, validate } from '../typed/standard-schema.ts'
import { MAX_VALUE_DEPTH } from './protocol.ts'

/** Throws InvalidArgument for a value that JSON would lose. */
export function jsonOf(call: string, value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  const json = encodeSendable(call, value)
  if (typeof json !== 'string') throw new InvalidArgument(`${call}: the value must be JSON, not bytes`)
  return json
}

/** Validates and freezes a parsed value. Never throws. */
export function accept(schema: StandardSchema | undefined, value: unknown): SchemaResult<unknown> {
  try {
    const result = validate(schema, value)
    if (result instanceof Promise) return asIssue('the schema must not be asynchronous')
    if (result.issues === undefined) freeze(result.value, 0)
    return result
  } catch (error) {
    return asIssue(error)
  }
}

/** Instances of classes, which a schema can return, may need to change their own fields. */
function freeze(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null) return
  const prototype: object | null = Object.getPrototypeOf(value)
  if (!Array.isArray(value) && prototype !== null && Object.getPrototypeOf(prototype) !== null) return
  if (depth === MAX_VALUE_DEPTH) throw new RangeError(`it has more than ${MAX_VALUE_DEPTH} levels`)
  for (const item of Object.values(value)) freeze(item, depth + 1)
  Object.freeze(value)
}

/**
 * The interface of Standard Schema 1 (https://standardschema.dev), which zod, valibot, arktype and
 * others implement. Its authors recommend to copy it.
 */

import type { SchemaIssue } from '../errors/errors.ts'
import { messageOf } from '../util/error-text.ts'

/**
 * A schema. `Input` is the type that it accepts, `Output` the type after the check, for
 * example with defaults.
 */
export interface StandardSchema<Input = unknown, Output = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/** The type that a schema accepts; any type without a schema. */
export type SchemaInput<Schema> = Schema extends StandardSchema<infer Input, unknown> ? Input : unknown
/** The type after the check; any type without a schema. */
export type SchemaOutput<Schema> = Schema extends StandardSchema<unknown, infer Output> ? Output : unknown

/** The result of a check. It is a promise only if the schema returns one. */
export type Validated<Output> = SchemaResult<Output> | Promise<SchemaResult<Output>>

/**
 * Validates a value; without a schema, every value is valid. Never throws, since an error in the
 * schema counts as an issue.
 */
export function validate<Schema>(schema: Schema, value: unknown): Validated<SchemaOutput<Schema>>
// The types cannot prove that a schema returns its output type, hence the second signature.
export function validate(schema: StandardSchema | undefined, value: unknown): Validated<unknown> {
  if (schema === undefined) return { value }
  try {
    const result = schema['~standard'].validate(value)
    return result instanceof Promise ? result.catch(asIssue) : result
  } catch (error) {
    return asIssue(error)
  }
}

/** An error as the result of a check. */
export function asIssue(error: unknown): { issues: readonly SchemaIssue[] } {
  return { issues: [{ message: messageOf(error) }] }
}

/** All issues on one line, each with its path: `zone.rack: expected string`. */
export function issuesText(issues: readonly SchemaIssue[]): string {
  return issues
    .map(({ message, path = [] }) => {
      const location = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.')
      return location === '' ? message : `${location}: ${message}`
    })
    .join('; ')
}

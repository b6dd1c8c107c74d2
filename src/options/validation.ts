/**
 * Validation that several options and calls share. An invalid option causes InvalidOption, and an
 * invalid argument of a call InvalidArgument.
 */
import { InvalidArgument, InvalidOption } from '../errors/errors.ts'
import { encodeSendable } from '../mail/sendable.ts'
import { messageOf } from '../util/error-text.ts'

export function flag(option: string, value: unknown): boolean {
  if (typeof value === 'boolean') return value
  throw new InvalidOption(option, value, 'true or false')
}

export function integerOption(
  option: string,
  value: unknown,
  [min, max]: readonly [min: number, max: number],
): number {
  const isWithin = typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
  if (isWithin) return value
  throw new InvalidOption(option, value, `an integer from ${min} to ${max}`)
}

export function oneOf<Choice extends string>(
  option: string,
  value: unknown,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((candidate) => candidate === value)
  if (choice !== undefined) return choice
  throw new InvalidOption(option, value, `one of ${choices.join(', ')}`)
}

export function list(option: string, value: unknown): string[] {
  if (Array.isArray(value) && value.every((text) => typeof text === 'string')) return [...value]
  throw new InvalidOption(option, value, 'a list of strings')
}

/** An object whose values are strings. */
export function texts(option: string, value: unknown): Record<string, string> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new InvalidOption(option, value, 'an object of strings')
  }
  for (const [name, text] of Object.entries(value)) {
    if (typeof text !== 'string') throw new InvalidOption(`${option}.${name}`, text, 'a string')
  }
  return { ...value }
}

export function assertOptions(call: string, options: unknown): asserts options is object {
  if (typeof options !== 'object' || options === null)
    throw new InvalidArgument(`${call}: the options must be an object`)
}

/**
 * Checks that a call knows all options that it got. Without this, a misspelt filter would
 * select all members.
 */
export function assertKnownOptions(call: string, options: unknown, known: readonly string[]): void {
  assertOptions(call, options)
  for (const name in options)
    if (!known.includes(name) && Object.hasOwn(options, name))
      throw new InvalidArgument(`${call}: there is no option ${name}, only ${known.join(', ')}`)
}

/** The same for an option of `Cluster.create()` that is an object. A misspelt part may hold a secret. */
export function assertKnownParts(option: string, value: object, known: readonly string[]): void {
  const name = Object.keys(value).find((part) => !known.includes(part))
  if (name !== undefined)
    throw new InvalidOption(`${option}.${name}`, '(not shown)', `omitted: there is only ${known.join(', ')}`)
}

/**
 * Checks the signal of a call, which is often its controller by mistake. Signals of polyfills and
 * of other realms are taken.
 */
export function assertSignal(call: string, signal: unknown): void {
  if (signal === undefined) return
  if (typeof signal === 'object' && signal !== null && 'aborted' in signal && 'addEventListener' in signal)
    return
  throw new InvalidArgument(`${call}: signal must be an AbortSignal, such as controller.signal`)
}

/** Does the same, and throws the reason of a signal that is aborted. Old polyfills have none. */
export function throwIfAborted(call: string, signal: AbortSignal | undefined): void {
  assertSignal(call, signal)
  if (signal?.aborted) throw signal.reason ?? new DOMException('This operation was aborted', 'AbortError')
}

/** The bytes of a payload; null for none. Checks the name of its event or query too. */
export function payloadOf(call: string, name: unknown, payload: unknown): Uint8Array | null {
  if (typeof name !== 'string') throw new InvalidArgument(`${call}: the name must be a string`)
  return payload === undefined ? null : bytesOf(call, payload)
}

/** The bytes of a response to a query. */
export function responseOf(response: unknown): Uint8Array {
  return bytesOf('respond', response)
}

function bytesOf(call: string, value: unknown): Uint8Array {
  const encoded = encodeSendable(call, value)
  // A copy: posting a view would clone its whole buffer, and the caller may reuse it meanwhile.
  return typeof encoded === 'string' ? new TextEncoder().encode(encoded) : new Uint8Array(encoded)
}

/** Checks the arguments of `forceLeave()`, and applies the defaults of its options. */
export function validateForceLeave(
  name: unknown,
  options: { prune?: boolean | undefined },
): { prune: boolean } {
  if (typeof name !== 'string') throw new InvalidArgument('forceLeave: the name must be a string')
  assertKnownOptions('forceLeave', options, ['prune'])
  return { prune: Boolean(options.prune) }
}

/**
 * Letters to change, add or drop between two names (Levenshtein), to find the name that was meant.
 */
export function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1] + Number(a[i - 1] !== b[j - 1])
      next.push(Math.min(change, row[j] + 1, next[j - 1] + 1))
    }
    row = next
  }
  return row[b.length]
}

/** The option `buffer` of an iterator. */
export function bufferCapacity(call: string, buffer = 4_096): number {
  if (Number.isInteger(buffer) && buffer >= 1) return buffer
  throw new InvalidArgument(`${call}: the buffer must be a positive integer, not ${messageOf(buffer)}`)
}

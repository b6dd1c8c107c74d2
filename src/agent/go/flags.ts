/**
 * Parses flags like Go's `flag` package: `-x` equals `--x`, values follow as `-x=v` or `-x v`, and
 * boolean flags take a value only after `=`. Parsing stops at `--` or at the first argument that is
 * not a flag. Errors have Go's wording, since scripts compare them.
 *
 * Unlike in Go, a flag is never taken for the value of the flag before it. That happens when a
 * shell variable is empty, as in `-install $KEY -rpc-addr=ADDRESS`. In quotes, such a variable is an
 * empty argument, which may not end the parsing before a flag: that flag would silently have its default.
 */
import { parseDuration } from '../../util/durations.ts'

/** An invalid flag. The message is Go's. */
export class FlagError extends Error {
  override readonly name = 'FlagError'
}

export interface FlagSpec {
  kind: 'bool' | 'text' | 'int' | 'duration' | 'texts'
  /** One line for the help. */
  help: string
  /** Its value is a key in base64, so even a misspelled flag cannot be that value. */
  isKey?: boolean
}

export type GivenFlag = readonly [name: string, value: string]

/** The flags that were given. If a flag is repeated, the last value counts, except for `texts`. */
export class Flags {
  readonly #given: readonly GivenFlag[]
  readonly #values = new Map<string, string[]>()
  /** The arguments after the flags. */
  readonly args: readonly string[]

  constructor(given: readonly GivenFlag[], args: readonly string[]) {
    this.#given = given
    this.args = args
    for (const [name, value] of given) this.#values.set(name, [...(this.#values.get(name) ?? []), value])
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  text(name: string, fallback = ''): string {
    return this.#values.get(name)?.at(-1) ?? fallback
  }

  texts(name: string): readonly string[] {
    return this.#values.get(name) ?? []
  }

  /** The values of several repeated flags, in the order in which they were given. */
  inOrder(...names: readonly string[]): string[] {
    return this.#given.filter(([name]) => names.includes(name)).map(([, value]) => value)
  }

  isSet(name: string, fallback = false): boolean {
    const value = this.#values.get(name)?.at(-1)
    return value === undefined ? fallback : TRUE_VALUES.has(value)
  }

  /** An integer. Values beyond 2^53 lose precision, but no flag needs them. */
  int(name: string, fallback: number): number {
    const value = this.#values.get(name)?.at(-1)
    return value === undefined ? fallback : Number(parseInt64(value))
  }

  /** Nanoseconds. */
  duration(name: string, fallback: bigint): bigint {
    const value = this.#values.get(name)?.at(-1)
    return value === undefined ? fallback : parseDuration(value)
  }
}

const TRUE_VALUES = new Set(['1', 't', 'T', 'TRUE', 'true', 'True'])
const FALSE_VALUES = new Set(['0', 'f', 'F', 'FALSE', 'false', 'False'])

type FlagSpecs = Readonly<Record<string, FlagSpec>>

/** Throws FlagError. The caller looks for `-h` and `-help`. */
export function parseFlags(
  specs: FlagSpecs,
  args: readonly string[],
  { hasTrailingFlags = false } = {},
): Flags {
  const flags: GivenFlag[] = []
  const words: string[] = []
  let at = 0
  for (; at < args.length; at++) {
    const arg = args[at]
    if (arg.length < 2 || !arg.startsWith('-')) {
      if (arg === '' && !hasTrailingFlags) assertNoFlagIn(args.slice(at), specs)
      if (!hasTrailingFlags) break
      words.push(arg)
      continue
    }
    if (arg === '--') {
      at += 1
      break
    }
    const { name, value } = splitFlag(arg)
    if (!Object.hasOwn(specs, name)) throw new FlagError(`flag provided but not defined: -${name}`)
    const spec = specs[name]
    let given = value
    if (given === undefined && spec.kind === 'bool') given = 'true'
    if (given === undefined) {
      at += 1
      if (at >= args.length || !canBeValue(args[at], spec, specs))
        throw new FlagError(`flag needs an argument: -${name}`)
      given = args[at]
    }
    assertValidValue(name, spec, given)
    flags.push([name, given])
  }
  return new Flags(flags, [...words, ...args.slice(at)])
}

/** Undefined if the argument does not look like a flag. */
function flagNameOf(arg: string): string | undefined {
  return /^--?([^=]*)/.exec(arg)?.[1]
}

function assertNoFlagIn(args: readonly string[], specs: FlagSpecs): void {
  const ignored = args.map(flagNameOf).find((name) => name !== undefined && Object.hasOwn(specs, name))
  if (ignored !== undefined) throw new FlagError(`an empty argument ends the flags before -${ignored}`)
}

function canBeValue(arg: string, { isKey }: FlagSpec, specs: FlagSpecs): boolean {
  const name = flagNameOf(arg)
  return name === undefined || !(isKey || Object.hasOwn(specs, name))
}

function splitFlag(arg: string): { name: string; value: string | undefined } {
  const body = arg.slice(arg.startsWith('--') ? 2 : 1)
  if (body === '' || body.startsWith('-') || body.startsWith('='))
    throw new FlagError(`bad flag syntax: ${arg}`)
  const equals = body.indexOf('=')
  if (equals < 0) return { name: body, value: undefined }
  return { name: body.slice(0, equals), value: body.slice(equals + 1) }
}

function assertValidValue(name: string, spec: FlagSpec, value: string): void {
  if (spec.kind === 'bool' && !TRUE_VALUES.has(value) && !FALSE_VALUES.has(value)) {
    throw new FlagError(`invalid boolean value ${JSON.stringify(value)} for -${name}: parse error`)
  }
  try {
    if (spec.kind === 'int') parseInt64(value)
    if (spec.kind === 'duration') parseDuration(value)
  } catch (error) {
    const reason = error instanceof RangeError ? 'value out of range' : 'parse error'
    throw new FlagError(`invalid value ${JSON.stringify(value)} for flag -${name}: ${reason}`)
  }
}

/**
 * Parses an integer in Go's syntax: a sign, the prefixes 0x, 0o, 0b and 0 for other bases, and
 * underscores between digits.
 */
function parseInt64(text: string): bigint {
  const match = /^([+-]?)(0[xX][0-9a-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|0[0-7_]*|[1-9][0-9_]*)$/.exec(text)
  if (match === null) throw new SyntaxError('no whole number')
  const digits = match[2].replaceAll('_', '')
  const magnitude = BigInt(/^0[0-7]+$/.test(digits) ? `0o${digits.slice(1)}` : digits)
  const value = match[1] === '-' ? -magnitude : magnitude
  if (value < -(2n ** 63n) || value >= 2n ** 63n) throw new RangeError('beyond 64 bits')
  return value
}

/**
 * A mistake on the command line. It is printed as it is, followed by the help of the command if
 * `showHelp` is set. The exit status is 1.
 */
export class UsageError extends Error {
  override readonly name = 'UsageError'
  readonly showHelp: boolean
  /** Advice for the user. It goes to standard error, since scripts compare the message. */
  readonly hint: string

  constructor(message: string, { showHelp = false, hint = '' } = {}) {
    super(message)
    this.showHelp = showHelp
    this.hint = hint
  }
}

/** Parses repeated `key=value` flags. A value can contain further equals signs. */
export function tagsOf(texts: readonly string[]): Record<string, string> {
  const tags: Record<string, string> = Object.create(null)
  for (const text of texts) {
    const equals = text.indexOf('=')
    if (equals < 1) throw new UsageError(`Error: Invalid tag: '${text}'`)
    tags[text.slice(0, equals)] = text.slice(equals + 1)
  }
  return tags
}

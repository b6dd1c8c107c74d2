/** The command lines of `npm run bench`, `stress`, `simulate` and `test`. */
import { writeSync } from 'node:fs'
import { type ParseArgsConfig, parseArgs } from 'node:util'

export class Usage {
  readonly #command: string
  readonly #text: string

  /** `text` begins with `Usage: COMMAND -- `. */
  constructor(text: string) {
    this.#command = text.slice('Usage: '.length, text.indexOf(' -- '))
    this.#text = text
  }

  /** Returns the flags of this process. With `--help` or `-h`, it prints the usage and exits. */
  flags<const Options extends NonNullable<ParseArgsConfig['options']>>(options: Options) {
    return this.parse({ options }).values
  }

  /** Like `flags()`, for a command that also takes other arguments. */
  parse<const Config extends ParseArgsConfig>(config: Config) {
    if (process.argv.some((argument) => argument === '--help' || argument === '-h')) {
      writeSync(1, `${this.#text}\n`)
      process.exit(0)
    }
    return this.check(() => parseArgs(config))
  }

  /** Returns what `read` makes of the flags. If it throws, they are wrong. */
  check<Value>(read: () => Value): Value {
    try {
      return read()
    } catch (error) {
      return this.fail(error instanceof Error ? error.message : String(error))
    }
  }

  fail(reason: string): never {
    writeSync(2, `${reason}\nFor the usage, run: ${this.#command} -- --help\n`)
    process.exit(2)
  }
}

export function wholeNumber(flag: string, text: string, min = 1): number {
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text)
  throw new Error(`--${flag} must be a whole number of at least ${min}, not ${text}`)
}

/** Throws unless each name is a key of `known`. */
export function checkNames(flag: string, names: readonly string[] | undefined, known: object): void {
  const unknown = names?.find((name) => !Object.hasOwn(known, name))
  if (unknown !== undefined)
    throw new FlagError(`${flag} has ${Object.keys(known).join(', ')}, not ${unknown}`)
}

/** A mistake of the user, which needs no stack trace. */
export class FlagError extends Error {}

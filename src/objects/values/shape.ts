/**
 * Lets a state outlive the code that has written it. When it opens, it passes the migrations that it has not
 * passed, and gets the properties of `initial` that it has not met. Its `Notes` record both.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { messageOf } from '../../util/error-text.ts'
import { isThenable } from '../../util/thenable.ts'
import { newerState } from '../errors.ts'
import { decode, restore } from './decoding.ts'
import { encode, KEPT_RULES, STATE_RULES } from './encoding.ts'
import { Notes, parseState, unpack } from './notes.ts'
import { fill, type Outline, outlineOf, presumedOutline } from './outline.ts'
import { partAt } from './paths.ts'

export interface Migration {
  readonly from: unknown
  to(state: unknown): unknown
}

export interface OpenedState {
  readonly state: unknown
  readonly notes: Notes
  readonly isMigrated: boolean
}

interface Initial {
  readonly encoded: string
  readonly outline: Outline
}

interface Step {
  readonly from: Initial
  readonly to: Migration['to']
  /** Of what `to` makes of `from`. A property that is missing there was added to `initial` later. */
  readonly outline: Outline
}

export class Shape {
  /** Of `initial`. */
  readonly outline: Outline
  /** Encoded. Undefined for a kind with `open`, whose states only its migrations change. */
  readonly #initial: string | undefined
  readonly #type: string
  readonly #steps: readonly Step[]
  /** Those of a new state. */
  readonly #notes: Notes

  /** It tries each migration on its `from`, so that a broken one fails at the start. Throws InvalidArgument. */
  constructor(initial: unknown, migrations: readonly Migration[]) {
    this.#initial = initial === undefined ? undefined : encode('objects: initial', initial, STATE_RULES)
    this.#type = typeOf(initial)
    this.outline = outlineOf(initial)
    this.#steps = migrations.map((migration, i) => this.#stepOf(`objects: migrations[${i}]`, migration))
    this.#notes = new Notes(migrations.length, this.outline)
  }

  /** Whether the states that have opened with another shape also fit this one. */
  equals(other: Shape): boolean {
    return this.#initial === other.#initial && this.#steps.length === other.#steps.length
  }

  /** For a key without a state. */
  openBlank(): OpenedState {
    return this.openCurrent(decode(this.#initial ?? ''))
  }

  /** For a value that this code has made. */
  openCurrent(state: unknown): OpenedState {
    return { state, notes: this.#notes, isMigrated: false }
  }

  /** For a text or bytes of `keep`, which have no notes. */
  openRaw(state: string | Uint8Array): OpenedState {
    return this.#adapt(state, 0, undefined)
  }

  /** Throws for the state of a later release. `mayBeEdited`: it comes from a storage. */
  openEncoded(text: string, mayBeEdited: boolean): OpenedState {
    const { json, annotations, migrations, outline } = parseState(text)
    if (typeof migrations !== 'number' || migrations > this.#steps.length)
      throw newerState(String(migrations), this.#steps.length)
    const state = restore(json, annotations, mayBeEdited)
    // Usually this very code has written it.
    if (this.#notes.areOf(text)) return this.openCurrent(this.#checkType(state))
    return this.#adapt(state, migrations, unpack(outline))
  }

  #adapt(given: unknown, migrations: number, outline: Outline | undefined): OpenedState {
    const steps = this.#steps.slice(migrations)
    let [state, met] = [given, outline]
    for (const step of steps) {
      if (this.#initial !== undefined) this.#fill(state, met, step.from)
      state = step.to(state)
      met = step.outline
    }
    const isMigrated = steps.length > 0
    if (this.#initial === undefined) return { state, notes: this.#notes, isMigrated }
    const next = this.#fill(this.#checkType(state), met, { encoded: this.#initial, outline: this.outline })
    // Most states can share their notes.
    const isUsual = JSON.stringify(next) === JSON.stringify(this.outline)
    return { state, notes: isUsual ? this.#notes : new Notes(this.#steps.length, next), isMigrated }
  }

  #fill(state: unknown, met: Outline | undefined, { encoded, outline }: Initial): Outline {
    // Most states lack nothing, and need no copy of it.
    let initial: unknown
    return fill(state, met ?? presumedOutline(state, this.outline, outline), outline, (path) => {
      initial ??= decode(encoded)
      return partAt(initial, path)
    })
  }

  #checkType(state: unknown): unknown {
    if (this.#initial === undefined || typeOf(state) === this.#type) return state
    throw new Error(`the state of this key has the type ${typeOf(state)}, and initial has ${this.#type}`)
  }

  #stepOf(name: string, { from, to: convert }: Migration): Step {
    const rules = this.#initial === undefined ? KEPT_RULES : STATE_RULES
    const to = (state: unknown): unknown => {
      try {
        const result = convert(state)
        if (result === undefined || isThenable(result))
          throw new Error('it must return the state, and be synchronous')
        // Without a copy, all keys would share a constant of the application that is part of the result.
        return decode(encode('its result', result, rules))
      } catch (cause) {
        throw Object.assign(new InvalidArgument(`${name}.to has failed: ${messageOf(cause)}`), { cause })
      }
    }
    const encoded = encode(`${name}.from`, from, rules)
    const example = decode(encoded)
    return { from: { encoded, outline: outlineOf(example) }, to, outline: outlineOf(to(example)) }
  }
}

function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

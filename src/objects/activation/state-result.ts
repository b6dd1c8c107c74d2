/**
 * A result that is an object of the state, as after `return state.items`. It is encoded after the state has been
 * compared, since the snapshot of an unchanged state can have its text. That is before the state is accepted, so a
 * result that cannot be encoded still undoes its call.
 */
import { encodeResult } from '../values/dated-result.ts'
import type { StateSnapshot } from '../values/snapshot.ts'

export class StateResult {
  readonly #name: string
  readonly #value: object
  #text: string | undefined

  constructor(name: string, value: object) {
    this.#name = name
    this.#value = value
  }

  /** Undefined before `encode()`. */
  get text(): string | undefined {
    return this.#text
  }

  /** Takes the snapshot of the present state. A forgotten key has none. Throws InvalidArgument. */
  encode(snapshot: StateSnapshot | undefined): void {
    this.#text = snapshot?.textOf(this.#name, this.#value) ?? encodeResult(this.#name, this.#value)
  }
}

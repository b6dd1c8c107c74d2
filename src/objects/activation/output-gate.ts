/**
 * The only exit of an object's responses, errors and parts. Each leaves when the storage, if there is one,
 * has confirmed the state that it tells of. A gate breaks for good when its object begins to close: whatever a
 * call does after that is not saved, so it fails.
 */
import { LinkPayload } from '../../links/frames/link-payload.ts'
import { encodeSendable, jsonOf } from '../../mail/sendable.ts'
import { isOnlyIterable } from '../../util/async-iterable.ts'
import { asOwnError } from '../errors.ts'

/** What a gate waits for. The methods return nothing if there is nothing to wait for. */
export interface Confirmations {
  /** Resolves when the state is stored, and no other copy was ahead of it at some time after this call. */
  confirm(): Promise<void> | undefined
  /** Resolves when the state is stored. */
  flush(): Promise<void> | undefined
}

export class OutputGate {
  readonly #state: Confirmations | undefined
  #errorOf: (() => Error) | undefined
  /** The open streams. */
  #listeners: Set<() => void> | undefined

  constructor(state: Confirmations | undefined) {
    this.#state = state
  }

  get isBroken(): boolean {
    return this.#errorOf !== undefined
  }

  assertOpen(): void {
    if (this.#errorOf !== undefined) throw this.#errorOf()
  }

  /** The response waits for the storage. The next call does not. */
  passResponse(response: unknown): unknown {
    this.assertOpen()
    const confirmed = this.#state?.confirm()
    return confirmed === undefined ? response : confirmed.then(() => response)
  }

  /** An error also tells of the state. */
  passError(thrown: unknown): Promise<never> {
    this.assertOpen()
    const error = asOwnError(thrown)
    detachData(error)
    const confirmed = this.#state?.confirm()
    if (confirmed === undefined) throw error
    return confirmed.then(() => Promise.reject(error))
  }

  /** For a part, the end and an error of a stream. The call that began it has checked the version. */
  passPart(): Promise<void> | undefined {
    this.assertOpen()
    return this.#state?.flush()
  }

  /** Returns a function that removes the listener. */
  onBreak(listener: () => void): () => void {
    const listeners = this.#listeners ?? new Set<() => void>()
    this.#listeners = listeners.add(listener)
    return () => void listeners.delete(listener)
  }

  /** What has passed already still leaves. `errorOf` is a function, since most objects close without a call. */
  break(errorOf: () => Error): void {
    if (this.#errorOf !== undefined) return
    this.#errorOf = errorOf
    for (const listener of this.#listeners ?? []) listener()
  }
}

/** The next call or `close` can change a result before links have encoded it. */
export function snapshotOf(result: unknown): unknown {
  if (typeof result !== 'object' || result === null) return result
  if (result instanceof LinkPayload || isOnlyIterable(result)) return result
  const encoded = encodeSendable('response', result)
  return typeof encoded === 'string' ? encoded : new Uint8Array(encoded)
}

/** The same for the `data` of an error, which can be a part of the state. */
export function detachData(error: unknown): void {
  try {
    const { data } = Object(error)
    if (typeof data === 'object') Reflect.set(Object(error), 'data', JSON.parse(jsonOf('data', data)))
  } catch {
    // Links tell the caller why it cannot be sent.
  }
}

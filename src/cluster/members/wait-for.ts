/**
 * `waitFor()`: promises that resolve when enough members match. They are rechecked whenever a
 * member changes.
 */

import { InvalidArgument } from '../../errors/errors.ts'
import type { Member } from '../../mail/member.ts'
import { assertKnownOptions, throwIfAborted } from '../../options/validation.ts'
import { onAbort } from '../../util/abort-signals.ts'
import { captureContext } from '../../util/async-context.ts'
import { copyOf } from '../../util/copy.ts'
import type { MemberFilter } from '../event-types.ts'

/**
 * The members to count: a filter, which means living members if it has no status, or a function.
 */
export type MemberSelector<Of = Member> = MemberFilter | ((member: Of) => boolean)

export interface WaitOptions {
  /** Ends the wait. The promise rejects with the signal's reason. */
  signal?: AbortSignal | undefined
}

/**
 * Promises of one cluster that may wait at a time, since each is checked after every
 * change of a member.
 */
const MAX_WAITS = 1_024

export class MemberWaits<Of = Member> {
  readonly #members: (filter?: MemberFilter) => readonly Of[]
  #closed: Error | undefined
  readonly #waiting = new Set<{ evaluate: () => void; fail: (error: unknown) => void }>()

  constructor(members: (filter?: MemberFilter) => readonly Of[]) {
    this.#members = members
  }

  async until(
    selector: MemberSelector<Of>,
    count: number,
    options: WaitOptions = {},
  ): Promise<readonly Of[]> {
    if (this.#closed !== undefined) throw this.#closed
    assertKnownOptions('waitFor', options, ['signal'])
    const { signal } = options
    if ((typeof selector !== 'object' && typeof selector !== 'function') || selector === null) {
      throw new InvalidArgument('waitFor: the selector must be a filter or a function')
    }
    if (!Number.isInteger(count) || count < 1)
      throw new InvalidArgument('waitFor: the count must be a positive integer')
    if (this.#waiting.size >= MAX_WAITS)
      throw new InvalidArgument(`waitFor: ${MAX_WAITS} calls are already waiting`)
    throwIfAborted('waitFor', signal)
    const inContext = captureContext()
    const filter =
      typeof selector === 'function' ? {} : copyOf({ ...selector, status: selector.status ?? 'alive' })
    const select = () =>
      typeof selector === 'function'
        ? inContext(() => this.#members().filter((member) => selector(member)))
        : this.#members(filter)
    return new Promise((resolve, reject) => {
      const end = () => {
        this.#waiting.delete(wait)
        cancelAbort?.()
      }
      const fail = (error: unknown) => {
        end()
        reject(error)
      }
      const evaluate = () => {
        // The selector may be a function of the application, and throw.
        try {
          const members = select()
          if (members.length < count) return
          end()
          resolve(members)
        } catch (error) {
          fail(error)
        }
      }
      const wait = { evaluate, fail }
      this.#waiting.add(wait)
      const cancelAbort = signal && onAbort(signal, () => fail(signal.reason))
      evaluate()
    })
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  /** Call this when members may have changed. */
  evaluate(): void {
    for (const { evaluate } of [...this.#waiting]) evaluate()
  }

  /** Rejects all promises, since the cluster is closed. */
  end(error: Error): void {
    this.#closed = error
    for (const { fail } of [...this.#waiting]) fail(error)
  }
}

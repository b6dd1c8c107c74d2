/**
 * Errors of operations on encryption keys. Fields that can contain keys are not shown when
 * an error is printed.
 */
import { printableLine } from '../util/printable.ts'
import { FolkmootError } from './errors.ts'

/** The result of an operation on the keys of all members. */
export interface KeyResult {
  /** Members that were alive or leaving at the start. */
  readonly numNodes: number
  readonly numResponses: number
  /** Members that answered with an error, or with an invalid response. */
  readonly numErrors: number
  /** Errors and remarks of members, by name. */
  readonly messages: Readonly<Record<string, string>>
  /** The number of members that have each key, in base64. Only for `list`. */
  readonly keys: Readonly<Record<string, number>>
  /** The number of members that have each key as their primary one. Only for `list`. */
  readonly primaryKeys: Readonly<Record<string, number>>
  /** The names of members that did not answer, sorted. */
  readonly silent: readonly string[]
  /**
   * The members whose message is the remark that `verifyIncoming` is off, if there are any.
   * @internal
   */
  readonly acceptingPlaintext?: readonly string[]
}

/**
 * Adds a field that is not shown when the error is printed, even with hidden fields. For a getter,
 * only its existence is printed.
 */
export function unprinted(error: FolkmootError, field: string, value: unknown): void {
  Object.defineProperty(error, field, { get: () => value, configurable: true, enumerable: false })
}

/**
 * The message of one member, since most members send the same. It is quoted and shortened, since it
 * comes from the network.
 */
function firstError(messages: Readonly<Record<string, string>>): string {
  const [first] = Object.entries(messages)
  return first === undefined ? '' : ` (${first[0]}: ${JSON.stringify(first[1].slice(0, 120))})`
}

/**
 * Not every member confirmed an operation on the keys. The members that confirmed it have done it.
 */
export class KeyOperationFailed extends FolkmootError {
  static override readonly name: string = 'KeyOperationFailed'
  readonly operation: 'install' | 'use' | 'remove' | 'list'
  /** The result of each member. */
  declare readonly result: KeyResult

  constructor(operation: 'install' | 'use' | 'remove' | 'list', result: KeyResult) {
    const { numErrors, numNodes, numResponses } = result
    const what =
      numErrors > 0
        ? `${numErrors}/${numNodes} nodes reported failure${firstError(result.messages)}`
        : `${numResponses}/${numNodes} nodes reported success`
    super('ERR_KEY_OPERATION_FAILED', `keys.${operation}: ${printableLine(what)}`)
    this.operation = operation
    unprinted(this, 'result', result)
  }
}

const NO_KEYRING = 'encryption not enabled'

/** Advice for a rotation that has stopped. */
function recoveryHint(messages: Readonly<Record<string, string>>, failed: readonly string[]): string {
  if (Object.values(messages).some((message) => message.includes(NO_KEYRING)))
    return 'A member without encryption has no keys to rotate: add keys with keys.setLocal()'
  if (failed.length === 0) return 'Once they respond, call rotate() with the key of this error'
  const names = failed.map((name) => JSON.stringify(name)).join(', ')
  return `Failed: ${names}. Call forceLeave() for those that will not come back, then rotate() with the key of this error`
}

/**
 * A rotation of keys has stopped, since some members did not confirm a step. All members can still
 * decrypt each other's messages. To continue, call `rotate()` again with `key`. Members that will
 * not come back must be removed first by `forceLeave()`.
 */
export class RotationStopped extends FolkmootError {
  static override readonly name: string = 'RotationStopped'
  readonly step: 'install' | 'use' | 'remove'
  /** The names of members that did not confirm the step. */
  readonly members: readonly string[]
  /**
   * Those of them that have failed. They stop every rotation until they are back, forgotten or
   * removed by `forceLeave()`.
   */
  readonly failed: readonly string[]
  /** Errors of some members, by name. */
  readonly messages: Readonly<Record<string, string>>
  /** The new key, to continue with. */
  declare readonly key: Uint8Array

  constructor(
    step: 'install' | 'use' | 'remove',
    members: readonly string[],
    messages: Readonly<Record<string, string>>,
    key: Uint8Array,
    failed: readonly string[] = [],
  ) {
    const who = printableLine(`no confirmation from ${members.join(', ')}${firstError(messages)}`)
    super(
      'ERR_ROTATION_STOPPED',
      `the rotation stopped at the step ${step}: ${who}. ${recoveryHint(messages, failed)}`,
    )
    this.step = step
    this.members = members
    this.failed = failed
    this.messages = messages
    unprinted(this, 'key', key.slice())
  }
}

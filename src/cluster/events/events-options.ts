/** The options that `events()` of a cluster and of a client have in common. */
import { InvalidArgument } from '../../errors/errors.ts'
import { assertSignal, bufferCapacity } from '../../options/validation.ts'
import { messageOf } from '../../util/error-text.ts'

interface CommonOptions<Type> {
  types?: readonly Type[] | undefined
  signal?: AbortSignal | undefined
  buffer?: number | undefined
  initial?: 'members' | 'none' | undefined
}

export interface EventsSettings<Type> {
  /** Undefined for all types. */
  readonly types: ReadonlySet<Type> | undefined
  readonly capacity: number
  readonly signal: AbortSignal | undefined
  /** Whether the first event is `members`. */
  readonly startsWithMembers: boolean
}

/** Checks the options and applies their defaults. Throws InvalidArgument. */
export function eventsSettings<Type extends string>(
  options: CommonOptions<Type>,
  allTypes: Readonly<Record<Type, true>>,
): EventsSettings<Type> {
  const { types, signal, buffer, initial } = options
  assertSignal('events', signal)
  const capacity = bufferCapacity('events', buffer)
  if (types !== undefined && !Array.isArray(types)) throw new InvalidArgument('events: types must be a list')
  const unknown = types?.find((type) => typeof type !== 'string' || !Object.hasOwn(allTypes, type))
  if (unknown !== undefined)
    throw new InvalidArgument(`events: there are no events of type ${messageOf(unknown)}`)
  if (initial !== undefined && initial !== 'members' && initial !== 'none')
    throw new InvalidArgument("events: initial must be 'members' or 'none'")
  const wantsMembers = initial === undefined ? (types?.includes('members') ?? true) : initial === 'members'
  return {
    types: types && new Set(types),
    capacity,
    signal,
    startsWithMembers: wantsMembers && !signal?.aborted,
  }
}

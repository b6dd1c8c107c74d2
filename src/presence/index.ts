/** `folkmoot/presence`: entries that live as long as the process that added them. */
import type { Cluster } from '../cluster/cluster.ts'
import { assertCluster, INTERNALS } from '../cluster/internals.ts'
import { ClusterClosed, InvalidArgument } from '../errors/errors.ts'
import { assertKnownOptions, throwIfAborted } from '../options/validation.ts'
import type { StandardSchema } from '../typed/standard-schema.ts'
import { onAbort } from '../util/abort-signals.ts'
import { OpenPresence } from './presence.ts'
import type { Presence, PresenceOptions } from './types.ts'

export type {
  InvalidEntry,
  Presence,
  PresenceChange,
  PresenceEntry,
  PresenceEvents,
  PresenceHandle,
  PresenceOptions,
} from './types.ts'

/** The name becomes part of a topic, and the value of a metric's label. */
const NAME = /^[\w.:/-]{1,200}$/

/**
 * Waits for the join, and resolves when the entries of the other processes have arrived. It gives up on
 * a member after 5 s without progress, and `unreachable` then names it. Rejects with InvalidArgument, and
 * like `waitForJoin()`.
 *
 * @example
 * const online = await presence<{ user: string }>(cluster, 'online')
 * const entry = online.add('room 7', { user: 'ann' })
 * console.log(online.count('room 7'))
 * entry.remove()
 */
export function presence<Value = unknown, Input = Value>(
  cluster: Cluster,
  name: string,
  options?: PresenceOptions & { schema?: StandardSchema<Input, Value> | undefined },
): Promise<Presence<Value, Input>>
// The types cannot prove that other processes send such values, hence the second signature.
export async function presence(
  cluster: Cluster,
  name: string,
  options: PresenceOptions & { schema?: StandardSchema | undefined } = {},
): Promise<Presence> {
  assertCluster('presence', cluster)
  assertKnownOptions('presence', options, ['tags', 'schema', 'signal'])
  const { tags, schema, signal } = options
  if (typeof name !== 'string' || !NAME.test(name))
    throw new InvalidArgument('presence: the name must have 1 to 200 ASCII letters, digits or any of _.:/-')
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function')
    throw new InvalidArgument('presence: schema must be a Standard Schema')
  if (tags !== undefined && !isTags(tags))
    throw new InvalidArgument('presence: tags must be an object of strings')
  const filter = { tags: tags && { ...tags } }
  await cluster.waitForJoin({ signal })
  return cluster[INTERNALS].inContext(async () => {
    const check = (): void => {
      throwIfAborted('presence', signal)
      if (cluster.state === 'shutdown') throw new ClusterClosed('presence')
    }
    check()
    const opened = new OpenPresence(cluster, name, filter, schema)
    const close = (): void => opened.close()
    const cancels = [signal, cluster[INTERNALS].closed].map((one) => one && onAbort(one, close))
    try {
      await opened.load()
      check()
      return opened
    } catch (error) {
      close()
      throw error
    } finally {
      for (const cancel of cancels) cancel?.()
    }
  })
}

function isTags(tags: unknown): boolean {
  if (typeof tags !== 'object' || tags === null || Array.isArray(tags)) return false
  return Object.values(tags).every((value) => typeof value === 'string')
}

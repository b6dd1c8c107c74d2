/** `folkmoot/presence`: entries that live as long as the process that added them. */

import type { Cluster } from '../cluster/cluster.ts'
import { assertCluster, INTERNALS } from '../cluster/internals.ts'
import { validateAddOn } from '../cluster/messaging/add-on-options.ts'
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
  const filter = validateAddOn('presence', name, tags)
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function')
    throw new InvalidArgument('presence: schema must be a Standard Schema')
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

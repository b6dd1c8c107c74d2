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
 * Waits for the join, and resolves when the entries of the other processes have arrived. It does not wait for members
 * that have not opened that name. It gives up on a member after 5 s without progress, and `unreachable` then names it.
 * Rejects with InvalidArgument, and like `waitForJoin()`.
 *
 * A process can open each name once, and need not close it before `drain()` or `shutdown()`. A name has up to 200 ASCII
 * letters, digits or any of `_.:/-`. The topics that begin with `folkmoot.presence/` are reserved.
 *
 * The option `schema` takes a synchronous Standard Schema, such as one of zod. With it, `add()` and `update()` throw
 * for a value that does not match, and such an entry of another process is hidden and reported by the event `invalid`.
 *
 * A process reads its own changes at once, and emits `change` during the call that makes one. In every listener,
 * `get()` already returns the updated entries. A new entry sorts after every entry that its process had already seen,
 * and different entries can change out of order. Together, `since` and `process` identify an entry across updates. A
 * broken link causes `messages-lost` and `resync` on the cluster.
 *
 * A process keeps up to 256 MiB of JSON for the entries of one other process. Further entries are hidden, and counted
 * in `folkmoot.presence.dropped`. It serves up to 1,024 readers, and further ones list its member as `unreachable`. A
 * presence uses the global timers, so it runs in the simulator, and stands still under a test runner's fake timers.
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

/** `requestAny()`: validates the options, and selects the members whose processes may take a job. */
import type { WorkerQuery } from '../../links/sending/job-queue.ts'
import type { SendOptions } from '../../links/sending/sender.ts'
import type { Reply, ReplyStream, RequestOptions } from '../../links/types.ts'
import { DRAIN_TAG, STALL_TAG } from '../../options/reserved-tags.ts'
import { assertKnownOptions } from '../../options/validation.ts'
import type { MemberFilter } from '../event-types.ts'
import {
  DRAINING_WITHOUT_OPTION,
  drainingMembers,
  validateAllowDraining,
} from '../members/draining-members.ts'
import { keyOf, validateFilter } from '../members/member-selection.ts'
import type { OwnerRequestContext } from './owner-requests.ts'
import { traceSend } from './tracing.ts'

/** A filter of the workers, and the options of `request()` except `key`. */
export interface RequestAnyOptions extends MemberFilter, Omit<RequestOptions, 'key'> {
  /**
   * The time limit in milliseconds, including the wait for a free worker.
   * @default 5,000
   */
  timeout?: number | undefined
  /**
   * How long the job may wait for a free worker, in milliseconds. It then fails with `full` or
   * `no-subscriber`, and has not run. By default, only `timeout` limits the wait.
   */
  maxWait?: number | undefined
  /**
   * If this process drains and no ready worker matches, lets the draining workers take the job,
   * including this one.
   * @default false
   */
  allowDraining?: boolean | undefined
}

const OPTIONS = [
  'tags',
  'timeout',
  'maxWait',
  'signal',
  'stream',
  'headers',
  'allowDraining',
  'name',
  'status',
  'ready',
]
const NO_WORKER =
  'no worker subscribes to the topic. Check the topic and the filter, and that the workers are ready and reachable'

export function requestAny(
  context: OwnerRequestContext,
  topic: string,
  payload: unknown,
  options: RequestAnyOptions & SendOptions,
): Promise<Reply | ReplyStream> {
  try {
    assertKnownOptions('requestAny', options, OPTIONS)
    const { cluster, sender, mainThread } = context
    const { name, status, tags, allowDraining = false } = options
    const filter = { name, status, tags, ready: 'ready' in options ? options.ready : true }
    validateAllowDraining('requestAny', allowDraining)
    validateFilter(filter, 'requestAny')
    const key = allowDraining ? `+${keyOf(filter)}` : keyOf(filter)
    const queue =
      sender.jobs.find(topic, key) ?? sender.jobs.create(topic, key, queryOf(context, filter, allowDraining))
    const channel = mainThread.tracing.request
    if (!channel.hasSubscribers) return sender.requestAny(queue, payload, options)
    const call = { cluster, to: undefined, topic, payload }
    return traceSend(channel, call, options, (traced) => sender.requestAny(queue, payload, traced))
  } catch (error) {
    return Promise.reject(error)
  }
}

function queryOf(
  { cluster, lifecycle }: OwnerRequestContext,
  given: MemberFilter,
  allowsDraining: boolean,
): WorkerQuery {
  const filter = { ...given, tags: { ...given.tags } }
  // A draining process does not list its own member as ready, although other processes of its share may be.
  const ownShare = () =>
    lifecycle.isDraining && filter.ready
      ? drainingMembers(cluster, filter).filter(({ tags }) => tags[DRAIN_TAG] !== 'true')
      : []
  return {
    isDraining: () => lifecycle.isDraining,
    members: () =>
      [...cluster.members(filter), ...ownShare()].filter(
        ({ status, tags }) => status === 'alive' && tags[STALL_TAG] !== 'true',
      ),
    drainingMembers: () =>
      allowsDraining && lifecycle.isDraining ? drainingMembers(cluster, filter) : undefined,
    explainNoWorker: () => (lifecycle.isDraining && !allowsDraining ? DRAINING_WITHOUT_OPTION : NO_WORKER),
  }
}

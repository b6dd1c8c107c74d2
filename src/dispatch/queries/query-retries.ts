/**
 * Resends a query directly to members that have not responded. Under packet loss gossip misses some
 * members, which Serf never asks. Retries happen after one third and two thirds of the timeout. The
 * message is identical, so a member that already has it ignores it.
 */
import { textOf } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import type { DispatchContext } from '../context.ts'
import { isLive } from '../member-view.ts'

const MAX_RETRIES = 2
/** If more members have not responded, packet loss is not the cause. */
const MAX_MEMBERS_PER_RETRY = 64

/** When retry `round` (from 0) is due; `Infinity` after the last one. */
export function resendAt(startedAt: number, endsAt: number, round: number): number {
  if (round >= MAX_RETRIES) return Number.POSITIVE_INFINITY
  return startedAt + ((endsAt - startedAt) * (round + 1)) / (MAX_RETRIES + 1)
}

/** Resends the query with this Lamport time to those named members that are alive. */
export function resendTo(
  { environment, members, counters }: DispatchContext,
  lamportTime: number,
  names: ReadonlySet<string>,
): void {
  if (names.size === 0) return
  const { random, gossip } = environment
  const receivers = members.choose(
    MAX_MEMBERS_PER_RETRY,
    random,
    ({ status, name }) => isLive(status) && names.has(textOf(name)),
  )
  if (receivers.length === 0) return
  counters.add('folkmoot.query.sent-again', receivers.length)
  const addresses = receivers.map(({ address, port }) => ({ ip: formatIp(address), port }))
  gossip.send({ type: 'resend-query', lamportTime, addresses })
}

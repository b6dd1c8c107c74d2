/**
 * Sends a query again, directly to members that have not answered. Gossip reaches nearly all
 * members, but with packet loss it misses some, and in Serf these are never asked. It happens
 * after one and after two thirds of the query's time. The message is the same, so a member that
 * has it already ignores it.
 */
import { textOf } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import type { DispatchContext } from '../context.ts'
import { isLive } from '../member-view.ts'

const MAX_RETRIES = 2
/** Members that get it in one round. If more have not answered, packet loss is not the reason. */
const MAX_MEMBERS_PER_RETRY = 64

/** When a query is sent again; `Infinity` after the last round. The first round is 0. */
export function resendAt(startedAt: number, endsAt: number, round: number): number {
  if (round >= MAX_RETRIES) return Number.POSITIVE_INFINITY
  return startedAt + ((endsAt - startedAt) * (round + 1)) / (MAX_RETRIES + 1)
}

/** Sends the query of this Lamport time again to those of the named members that are alive. */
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

/**
 * Three messages that Serf does not have. Each is a suspect or dead message with a special value,
 * so that Serf agents can receive it too. The router decodes them with `meaningOf()`.
 *
 *     request    a suspicion at incarnation 0           asks for the suspect's state, and confirms nothing
 *     return     the receiver's death at incarnation 0  the sender had listed it as failed until now
 *     response   a death with the receiver as accuser   the member is dead, by a verdict of any age
 */
import { MESSAGE } from '../../wire/message-types.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'

/** No member has this incarnation, so Serf ignores the message. */
export const PRIVATE_INCARNATION = 0

/** The two messages that say that a member is down. */
export type DownType = typeof MESSAGE.suspect | typeof MESSAGE.dead

export type Meaning = 'suspicion' | 'death' | 'request' | 'return' | 'response'

export function meaningOf({ members, self }: GossipContext, type: DownType, claim: Claim): Meaning {
  const isPrivate = claim.incarnation === PRIVATE_INCARNATION
  if (type === MESSAGE.suspect) return isPrivate ? 'request' : 'suspicion'
  if (isPrivate && members.hasName(self.row, claim.bytes, claim.nodeStart, claim.nodeEnd)) return 'return'
  return members.hasName(self.row, claim.bytes, claim.fromStart, claim.fromEnd) ? 'response' : 'death'
}

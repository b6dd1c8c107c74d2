/** The members that a broadcast is meant for. */
import type { Member } from '../../mail/member.ts'

export interface Audience {
  /** The same for equal filters. */
  readonly key: string
  /** Also called after the broadcast, for members that were not alive then. */
  includes(member: Member): boolean
}

export const EVERYONE: Audience = { key: '', includes: () => true }

/** Whether a member takes work, and what it was before an update. */

import type { EventReader } from '../../mail/event-records.ts'
import type { Member } from '../../mail/member.ts'
import { DRAIN_TAG, STALL_TAG, STARTING_TAG } from '../../options/reserved-tags.ts'
import { formatIp } from '../../wire/address.ts'
import { decodeTags } from '../../wire/tags.ts'

/**
 * The values of a member before an update. They show a restart that was too short for a failure.
 */
export interface MemberBefore {
  readonly address: string
  readonly port: number
  readonly tags: Readonly<Record<string, string>>
  readonly incarnation: number
}

/** The values before the update in this record, if the record has them. */
export function beforeOf({ before }: EventReader): MemberBefore | undefined {
  if (before === undefined) return undefined
  const { incarnation, port } = before
  const tags = Object.freeze(decodeTags(before.meta.slice()))
  return Object.freeze({ address: formatIp(before.address), port, tags, incarnation })
}

/**
 * Whether a member takes work: it is alive, is neither starting nor draining, and its main thread is
 * not known to be stalled.
 */
export function isReady({ status, tags }: Pick<Member, 'status' | 'tags'>): boolean {
  return (
    status === 'alive' &&
    tags[STARTING_TAG] !== 'true' &&
    tags[DRAIN_TAG] !== 'true' &&
    tags[STALL_TAG] !== 'true'
  )
}

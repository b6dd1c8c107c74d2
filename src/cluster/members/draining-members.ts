/** The option `allowDraining`, with which the last instances of a service finish their work together. */
import { InvalidArgument } from '../../errors/errors.ts'
import type { Member } from '../../mail/member.ts'
import { DRAIN_TAG, reservedTagsOf } from '../../options/reserved-tags.ts'
import type { MemberFilter } from '../event-types.ts'

export const DRAINING_WITHOUT_OPTION =
  'this process drains, and no ready member matches. To let draining members handle the call, pass allowDraining: true'

export interface MemberLister {
  members(filter: MemberFilter): readonly Member[]
}

/** The members that would match the filter and be ready, if they did not drain. */
export function drainingMembers(cluster: MemberLister, filter: MemberFilter): Member[] {
  return cluster
    .members({ ...filter, ready: false })
    .filter(
      ({ status, tags }) => status === 'alive' && reservedTagsOf(tags).every((tag) => tag === DRAIN_TAG),
    )
}

export function validateAllowDraining(call: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean')
    throw new InvalidArgument(`${call}: allowDraining must be true or false`)
}

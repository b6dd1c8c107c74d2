/** A member as applications see it, made from its record. */
import { textOf } from '../util/bytes.ts'
import { formatIp, isMapped, parseIp } from '../wire/address.ts'
import { decodeTags } from '../wire/tags.ts'
import { type EventReader, STATUS } from './event-records.ts'

/** Serf's statuses. */
export type MemberStatus = 'alive' | 'leaving' | 'left' | 'failed'

/** The protocol versions that a member supports, and the one that it uses. */
export interface VersionRange {
  readonly min: number
  readonly max: number
  readonly current: number
}

/** A frozen snapshot of a cluster member. */
export interface Member {
  readonly name: string
  /** The advertised IP address. */
  readonly address: string
  readonly port: number
  readonly status: MemberStatus
  readonly tags: Readonly<Record<string, string>>
  /** Increases with each alive message that the member sends about itself. */
  readonly incarnation: number
  /** Lamport time of the last join or leave intent about it. */
  readonly statusTime: number
  /** The protocol of memberlist. */
  readonly protocol: VersionRange
  /** The protocol of Serf. */
  readonly delegate: VersionRange
}

/** How a member list has changed. */
export interface MemberChanges {
  /** The names of the members that have become alive. */
  joined(): Iterable<string>
  /** The changed members that are or were failed, with their earlier values if they were. */
  readonly failures: ReadonlyMap<string, Member | undefined>
}

export const STATUSES: Record<number, MemberStatus> = {
  [STATUS.alive]: 'alive',
  [STATUS.leaving]: 'leaving',
  [STATUS.left]: 'left',
  [STATUS.failed]: 'failed',
}

/** Decodes the member at the reader's position. */
export function memberOf(record: EventReader): Member {
  const { address } = record
  const member = describe(record)
  if (address.length === 16 && isMapped(address)) inLongForm.add(member)
  return member
}

/** Members with an IPv4-mapped address of 16 bytes. */
const inLongForm = new WeakSet<Member>()

/**
 * The address in the form in which the member sent it, which is what Serf's agent gives to RPC
 * clients.
 */
export function addressBytes(member: Member): Uint8Array {
  const bytes = parseIp(member.address) ?? new Uint8Array(0)
  return inLongForm.has(member) ? Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, ...bytes) : bytes
}

function describe(record: EventReader): Member {
  const [pmin, pmax, pcur, dmin, dmax, dcur] = record.versions
  return {
    name: textOf(record.name),
    address: formatIp(record.address),
    port: record.port,
    status: STATUSES[record.status] ?? 'alive',
    tags: Object.freeze(decodeTags(record.meta.slice())),
    incarnation: record.incarnation,
    statusTime: record.statusTime,
    protocol: Object.freeze({ min: pmin, max: pmax, current: pcur }),
    delegate: Object.freeze({ min: dmin, max: dmax, current: dcur }),
  }
}

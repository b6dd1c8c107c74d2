import type { Member } from '../../src/mail/member.ts'

const versions = { min: 1, max: 5, current: 5 }

/** An alive member with this name. */
export function memberRecord(name: string): Member {
  return {
    name,
    address: '10.0.0.1',
    port: 7946,
    status: 'alive',
    tags: {},
    incarnation: 1,
    statusTime: 1,
    protocol: versions,
    delegate: versions,
  }
}

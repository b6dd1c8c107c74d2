import type { RpcMember } from '../../src/agent/rpc/records.ts'
import type { Member } from '../../src/mail/member.ts'

const versions = { min: 1, max: 5, current: 5 }

/** A member as `Cluster` lists it. */
export function memberRecord(name: string, status: Member['status'] = 'alive'): Member {
  return {
    name,
    address: '10.0.0.1',
    port: 7946,
    status,
    tags: {},
    incarnation: 1,
    statusTime: 1,
    protocol: versions,
    delegate: versions,
  }
}

/** A member as an agent lists it. */
export function rpcMember(name: string, fields: Partial<RpcMember> = {}): RpcMember {
  const protocol = { protocolMin: 1, protocolMax: 5, protocolCur: 2 }
  const delegate = { delegateMin: 2, delegateMax: 5, delegateCur: 5 }
  const addr = Uint8Array.of(10, 0, 0, 1)
  return { name, addr, port: 7946, tags: {}, status: 'alive', ...protocol, ...delegate, ...fields }
}

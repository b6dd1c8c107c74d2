/** The messages of fake clusters. Member `i` is always the same. */

import { Counters } from '../../src/util/counters.ts'
import { PacketReader } from '../../src/wire/framing/packet.ts'
import { MESSAGE, STATE } from '../../src/wire/message-types.ts'
import {
  type AliveFields,
  writeAlive,
  writePushPullHeader,
  writePushPullNode,
  writeSuspect,
} from '../../src/wire/messages/claim.ts'
import { writePushPullState } from '../../src/wire/messages/push-pull-state.ts'
import { type Origin, writeLeave, writeUserEvent } from '../../src/wire/messages/user-events.ts'
import { Writer } from '../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import { utf8 } from './text.ts'

/** The name of every event. Listeners count events by this name. */
export const EVENT_NAME = 'deploy'
/** Slots of the ring of events in a push/pull. */
const RING = 512
export const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)

export const ipv4Bytes = (ip: string) => Uint8Array.from(ip.split('.').map(Number))

/** Reads packets without a label or encryption. They may be compressed. */
export function plainPacketReader(handle: ConstructorParameters<typeof PacketReader>[2]): PacketReader {
  return new PacketReader({ compression: false, label: new Uint8Array(0) }, new Counters(), handle)
}

/** `one`: all members have 127.0.0.1. `many`: only the first does, and the others have their own loopback addresses. */
export type Hosts = 'one' | 'many'

function member(i: number, port: number, hosts: Hosts = 'one') {
  return {
    incarnation: 1,
    name: utf8(`member-${String(i).padStart(6, '0')}`),
    address:
      hosts === 'one' || i === 0
        ? Uint8Array.of(127, 0, 0, 1)
        : Uint8Array.of(127, 200 + (i >> 16), i >> 8, i),
    port,
    meta: encodeTags({ role: 'web', dc: `east-${i % 5}` }, 5),
    versions: VERSIONS,
  }
}

/** The alive message of member `i`. */
export function aliveMessage(i: number, port: number): Uint8Array {
  return alive(member(i, port))
}

/** The alive message of member `i` after it was started again with another tag. */
export function updateMessage(i: number, port: number): Uint8Array {
  return alive({ ...member(i, port), incarnation: 2, meta: encodeTags({ role: 'web', version: '2' }, 5) })
}

export function alive(fields: AliveFields): Uint8Array {
  const writer = new Writer()
  writeAlive(writer.reset(), fields)
  return writer.copy()
}

/** A suspect or dead message. */
export function claim(
  type: Parameters<typeof writeSuspect>[1],
  name: string,
  incarnation: number,
  from: string,
): Uint8Array {
  const writer = new Writer()
  writeSuspect(writer.reset(), type, { incarnation, name: utf8(name), from: utf8(from) })
  return writer.copy()
}

export function leaveIntent(name: string, lamportTime: number): Uint8Array {
  const writer = new Writer()
  writer.reset().byte(MESSAGE.user)
  writeLeave(writer, { lamportTime, name: utf8(name), prune: false })
  return writer.copy()
}

export function eventMessage(lamportTime: number, payloadBytes: number, origin?: Origin): Uint8Array {
  const writer = new Writer()
  const payload = new Uint8Array(payloadBytes).fill(120)
  writer.reset().byte(MESSAGE.user)
  writeUserEvent(writer, { lamportTime, name: utf8(EVENT_NAME), payload, coalesce: false }, origin)
  return writer.copy()
}

/**
 * Returns a state that also contains the given member, as it stood in its own push/pull. Without
 * one the argument is empty.
 */
export type StateWith = (newcomer: Uint8Array) => Uint8Array

/** The state of a cluster with this number of members, as the answer to a push/pull. */
export function stateOf(members: number, port: number): Uint8Array {
  return stateWith(members, port)(new Uint8Array(0))
}

/** Such a state, to which the member that asked for it can be added. */
export function stateWith(members: number, port: number, hosts?: Hosts): StateWith {
  const all = Array.from({ length: members }, (_, i) => member(i, port, hosts))
  const nodes = new Writer()
  const names = all.map(({ name }) => name)
  for (const node of all) writePushPullNode(nodes, { ...node, state: STATE.alive })
  const tail = new Writer()
  writePushPullState(tail, {
    lamportTime: 1,
    eventTime: 1,
    queryTime: 1,
    left: [],
    statuses: {
      count: names.length,
      each: (visit) => {
        for (const name of names) visit(name, 1)
      },
    },
    slots: new Array(RING).fill(undefined),
  })
  return (newcomer) => {
    const count = members + Math.sign(newcomer.length)
    const head = new Writer()
    writePushPullHeader(head, { join: true, nodes: count, userStateLength: tail.length })
    return Buffer.concat([head.view(), nodes.view(), newcomer, tail.view()])
  }
}

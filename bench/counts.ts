/**
 * Counts that are the same on every machine: the length of messages, the memory of a member in the
 * tables of this package, and the garbage of a packet, an event or a request. A test compares them with
 * `counts.json`, which `node dist/bench/counts.js` writes anew.
 */

import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MemberTable } from '../src/gossip/table/member-table.ts'
import { EVENT, STATUS, writeMemberRecord } from '../src/mail/event-records.ts'
import { ByteBuffer } from '../src/util/byte-buffer.ts'
import { SeededRandom } from '../src/util/random.ts'
import { compress } from '../src/wire/framing/lzw.ts'
import { makeCompound } from '../src/wire/framing/packet.ts'
import { MESSAGE } from '../src/wire/message-types.ts'
import { writeSuspect } from '../src/wire/messages/claim.ts'
import { writeAck, writePing } from '../src/wire/messages/pings.ts'
import { Writer } from '../src/wire/msgpack/writer.ts'
import { encodeTags } from '../src/wire/tags.ts'
import { aliveMessage, eventMessage, stateOf } from '../test/support/messages.ts'
import { utf8 } from '../test/support/text.ts'

export type Counts = Record<string, number>

const FILE = join(import.meta.dirname, '..', '..', 'bench', 'counts.json')
const MEMBERS = 10_000
const ORIGIN = { source: utf8('member-000002'), processNumber: 3_000_000_000, seq: 1_000 }

/** The length of messages as they are sent, with memberlist's type byte. */
function messages(): Counts {
  const name = utf8('member-000001')
  const source = {
    sourceAddress: Uint8Array.of(127, 0, 0, 1),
    sourcePort: 7946,
    sourceNode: utf8('member-000002'),
  }
  const suspect = new Writer()
  writeSuspect(suspect, MESSAGE.suspect, { incarnation: 3, name, from: utf8('member-000002') })
  const alives = makeCompound(Array.from({ length: 13 }, (_, i) => aliveMessage(i, 7946)))
  return {
    'bytes: ping': writePing({ seqNo: 70_000, node: name, ...source }).length,
    'bytes: ack': writeAck(70_000, null).length,
    'bytes: alive, two tags': aliveMessage(1, 7946).length,
    'bytes: suspect': suspect.length,
    'bytes: user event, 32 bytes of payload': eventMessage(100_000, 32).length,
    'bytes: the same with its sender and number': eventMessage(100_000, 32, ORIGIN).length,
    'bytes: compound of 13 alives': alives.length,
    'bytes: the same compressed': compress(alives).length,
    'bytes: a member in a push/pull of 10,000': stateOf(MEMBERS, 7946).length / MEMBERS,
  }
}

/** The bytes of a member in columns and slabs. */
function memory(): Counts {
  const table = new MemberTable(new SeededRandom(1))
  const pack = new ByteBuffer()
  const address = Uint8Array.of(127, 0, 0, 1)
  const meta = encodeTags({ role: 'web', dc: 'east-1' }, 5)
  const versions = Uint8Array.of(1, 5, 2, 2, 5, 5)
  for (let i = 0; i < MEMBERS; i++) {
    const name = utf8(`member-${String(i).padStart(6, '0')}`)
    const row = table.add(name, 0, name.length, address, meta)
    const numbers = { status: STATUS.alive, row, instance: 1, incarnation: 1, statusTime: 1, port: 7946 }
    writeMemberRecord(pack, EVENT.memberJoin, { ...numbers, versions, address, name, meta })
  }
  return {
    'bytes a member: name, address and tags in the table': table.slabBytes / MEMBERS,
    'bytes a member: its record on the way to the mirror': pack.length / MEMBERS,
  }
}

/**
 * With these flags garbage can be counted: one thread optimizes the code at the same point of each
 * run, and the young generation is never collected.
 */
const ALLOCATION_FLAGS = [
  '--expose-gc',
  '--single-threaded',
  '--no-lazy-feedback-allocation',
  '--min-semi-space-size=128',
  '--max-semi-space-size=128',
]

/** The bytes of garbage of packets and events. */
function allocations(): Counts {
  const script = join(import.meta.dirname, 'allocations.js')
  return JSON.parse(execFileSync(process.execPath, [...ALLOCATION_FLAGS, script], { encoding: 'utf8' }))
}

export function count(): Counts {
  return { ...messages(), ...memory(), ...allocations() }
}

if (process.argv[1] === import.meta.filename) writeFileSync(FILE, `${JSON.stringify(count(), null, 2)}\n`)

/**
 * Every decoder as a function of bytes that must not throw, with checks of its result. All calls
 * are counted.
 */
import assert from 'node:assert/strict'
import { Counters } from '../../../src/util/counters.ts'
import type { Encryption, Framing } from '../../../src/wire/framing/framing.ts'
import { Keyring } from '../../../src/wire/framing/keyring.ts'
import { expand } from '../../../src/wire/framing/lzw.ts'
import { PacketReader } from '../../../src/wire/framing/packet.ts'
import { StreamReader, type StreamSide, type StreamStep } from '../../../src/wire/framing/stream-reader.ts'
import { Claim, readAlive, readPushPullNode, readSuspect } from '../../../src/wire/messages/claim.ts'
import { readCoordinate } from '../../../src/wire/messages/coordinate.ts'
import { readAck, readError, readIndirectPing, readNack, readPing } from '../../../src/wire/messages/pings.ts'
import { eachSlotEvent, indexPushPullState } from '../../../src/wire/messages/push-pull-state.ts'
import {
  QueryCursor,
  RelayCursor,
  ResponseCursor,
  readQuery,
  readRelay,
  readResponse,
} from '../../../src/wire/messages/queries.ts'
import { readFilters } from '../../../src/wire/messages/query-filters.ts'
import {
  IntentCursor,
  readIntent,
  readUserEvent,
  UserEventCursor,
} from '../../../src/wire/messages/user-events.ts'
import { Malformed, Reader } from '../../../src/wire/msgpack/reader.ts'
import { decodeTags } from '../../../src/wire/tags.ts'
import { type DecodeOptions, decodePacket, decodeSerf, decodeStream } from '../../../src/wire/trees/decode.ts'
import { encodeSerf, encodeTree } from '../../../src/wire/trees/encode.ts'
import { stopsIn } from '../../../src/wire/trees/types.ts'
import { endOfValue, unfold } from './naive.ts'

/** The framing of a member, and the same settings for the object codec. */
export interface MemberSetup {
  framing: Framing
  options: DecodeOptions
  side: StreamSide
}

/** A member with or without the label and keys of the recordings. */
export function setupOf(
  label: string,
  keys: readonly Uint8Array[],
  verifyIncoming: boolean,
  side: StreamSide,
): MemberSetup {
  const encryption: Encryption = {
    keyring: new Keyring(keys, () => undefined),
    version: 1,
    verifyIncoming,
    verifyOutgoing: true,
  }
  return {
    framing: { compression: true, label: Buffer.from(label), ...(keys.length > 0 ? { encryption } : {}) },
    options: { keys, label, payloads: 'bytes' },
    side,
  }
}

const MAX_EXPANDED_BYTES = 65_536

const claim = new Claim()
const intent = new IntentCursor()
const event = new UserEventCursor()
const query = new QueryCursor()
const answer = new ResponseCursor()
const relay = new RelayCursor()
const reader = new Reader()

/** The number of calls of each decoder. */
export class Tally {
  readonly #counts = new Map<string, number>()

  add(name: string, amount = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + amount)
  }

  get total(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0)
  }

  get counts(): Record<string, number> {
    return Object.fromEntries([...this.#counts].sort())
  }
}

type Decoder = (bytes: Uint8Array, start: number, end: number) => void

/** The readers of bodies, as the actors use them. Offsets must lie inside the bytes. */
const BODIES: Readonly<Record<string, Decoder>> = {
  readPing,
  readIndirectPing,
  readAck: (bytes, start, end) => {
    const ack = readAck(bytes, start, end)
    assert.ok((ack?.payload?.length ?? 0) <= end - start)
  },
  readNack,
  readError,
  readAlive: (bytes, start, end) => {
    if (readAlive(claim, bytes, start, end))
      inside(claim.bytes, claim.nodeEnd, claim.metaEnd, claim.versionsEnd, claim.addressEnd)
  },
  readSuspect: (bytes, start, end) => {
    if (readSuspect(claim, bytes, start, end)) inside(claim.bytes, claim.nodeEnd, claim.fromEnd)
  },
  readPushPullNode: (bytes, start, end) => {
    if (readPushPullNode(claim, reader.reset(bytes, start, end))) {
      inside(claim.bytes, claim.nodeEnd, claim.metaEnd)
      assert.ok(reader.at <= end)
    }
  },
  readIntent: (bytes, start, end) => {
    if (readIntent(intent, bytes, start, end)) inside(intent.bytes, intent.nodeEnd)
  },
  readUserEvent: (bytes, start, end) => {
    if (readUserEvent(event, bytes, start, end))
      inside(bytes.subarray(0, end), event.nameEnd, event.payloadEnd)
  },
  readQuery: (bytes, start, end) => {
    if (readQuery(query, bytes, start, end))
      inside(bytes.subarray(0, end), query.nameEnd, query.payloadEnd, query.filtersEnd, query.sourceEnd)
  },
  readResponse: (bytes, start, end) => {
    if (readResponse(answer, bytes, start, end))
      inside(bytes.subarray(0, end), answer.payloadEnd, answer.fromEnd)
  },
  readRelay: (bytes, start, end) => {
    if (readRelay(relay, bytes, start, end)) inside(bytes.subarray(0, end), relay.innerStart, relay.nameEnd)
  },
  readFilters: (bytes, start, end) => {
    readFilters(bytes.subarray(start, end))
  },
  readCoordinate: (bytes, start, end) => {
    const coordinate = readCoordinate(bytes.subarray(start, end), 8)
    if (typeof coordinate === 'string') return
    const { vector, error, adjustment, height } = coordinate
    assert.ok([...vector, error, adjustment, height].every(Number.isFinite), 'a coordinate that is no place')
  },
  decodeTags: (bytes, start, end) => {
    assert.equal(Object.getPrototypeOf(decodeTags(bytes.subarray(start, end))), null)
  },
  userState: (bytes, start, end) => {
    const index = indexPushPullState(bytes, start, end)
    if (index === undefined || index.eventsAt < 0) return
    reader.reset(bytes, index.eventsAt, end)
    unlessMalformed(() => {
      for (let i = 0; i < index.eventsCount; i++)
        eachSlotEvent(reader, ({ nameEnd, payloadEnd, sourceEnd }) => {
          inside(bytes.subarray(0, end), nameEnd, payloadEnd, sourceEnd)
        })
    })
  },
  skip: (bytes, start, end) => {
    reader.reset(bytes, start, end)
    const ends = unlessMalformed(() => {
      reader.skip()
      return reader.at
    })
    assert.equal(ends ?? -1, endOfValue(bytes.subarray(0, end), start), 'the second msgpack decoder agrees')
  },
}
const NAMES = Object.keys(BODIES)
const READERS = Object.values(BODIES)

function inside(bytes: Uint8Array, ...ends: number[]): void {
  for (const end of ends) assert.ok(end <= bytes.length, `an offset of ${end} in ${bytes.length} bytes`)
}

function unlessMalformed<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof Malformed) return undefined
    throw error
  }
}

/** Reads the same bytes with all readers of bodies. */
export function readBodies(tally: Tally, bytes: Uint8Array, start: number, end: number): void {
  for (const [i, read] of READERS.entries()) {
    tally.add(NAMES[i])
    read(bytes, start, end)
  }
}

/** A message that the packet reader has returned. */
export interface Leaf {
  type: number
  body: Uint8Array
}

export class PacketTarget {
  readonly drops = new Counters()
  readonly #packetReader: PacketReader
  #leaves: Leaf[] = []

  constructor(framing: Framing) {
    this.#packetReader = new PacketReader(framing, this.drops, (type, bytes, start, end) => {
      this.#leaves.push({ type, body: bytes.subarray(start, end) })
    })
  }

  /**
   * The messages in a packet. Checks that they are not longer than a packet may expand to, counting
   * each level of compounds.
   */
  open(tally: Tally, bytes: Uint8Array): Leaf[] {
    this.#leaves = []
    tally.add('PacketReader.read')
    this.#packetReader.read(bytes)
    const unfolded = this.#leaves.reduce((sum, { body }) => sum + body.length, 0)
    assert.ok(unfolded <= MAX_EXPANDED_BYTES + bytes.length, `${bytes.length} bytes became ${unfolded}`)
    return this.#leaves
  }
}

/** Reads a stream that arrives in pieces, cut at these offsets. Returns the last step. */
export function assemble(
  tally: Tally,
  bytes: Uint8Array,
  cuts: readonly number[],
  { framing, side }: MemberSetup,
): StreamStep {
  tally.add('StreamReader')
  const streamReader = new StreamReader(framing, side)
  let from = 0
  let step: StreamStep = { kind: 'more' }
  for (const cut of [...cuts, bytes.length]) {
    streamReader.push(bytes.subarray(from, cut))
    from = cut
    step = streamReader.step()
    while (step.kind === 'working') step = streamReader.step()
    if (step.kind !== 'more') break
  }
  return step
}

/** Decodes, encodes and decodes the bytes again with the object codec. */
export function plainObjects(tally: Tally, bytes: Uint8Array): void {
  tally.add('decodePacket', 2)
  tally.add('decodeStream', 2)
  tally.add('decodeSerf', 2)
  const packet = decodePacket(bytes)
  const stream = decodeStream(bytes)
  const serf = decodeSerf(bytes)
  stopsIn(packet)
  stopsIn(stream)
  checkRoundTrip(packet, encodeTree, decodePacket)
  checkRoundTrip(stream, encodeTree, decodeStream)
  checkRoundTrip(serf, encodeSerf, decodeSerf)
}

/** Checks that nothing is lost: encoding a decoded message again gives the same bytes. */
function checkRoundTrip<Tree extends { type: string }>(
  tree: Tree,
  encode: (tree: Tree) => Uint8Array,
  decode: (bytes: Uint8Array) => Tree,
): void {
  const once = encode(tree)
  const again = encode(decode(once))
  assert.ok(
    Buffer.compare(once, again) === 0,
    `${Buffer.from(once).toString('hex')} became ${Buffer.from(again).toString('hex')}`,
  )
}

/** Compares the fast and the slow LZW decoder. */
export function lzw(tally: Tally, data: Uint8Array): void {
  tally.add('expand')
  const fast = expand(data, MAX_EXPANDED_BYTES)
  const slow = unfold(data, MAX_EXPANDED_BYTES)
  assert.deepEqual(fast && Buffer.from(fast), slow && Buffer.from(slow), Buffer.from(data).toString('hex'))
}

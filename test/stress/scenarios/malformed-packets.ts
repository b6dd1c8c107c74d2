/**
 * Malformed and forged packets and streams beside normal traffic. Without a key these are noise,
 * truncated packets, wrong checksums, wrong lengths, and suspicions of live members. With a key
 * they are any forged message too, plain or encrypted with another key.
 */
import { createSocket, type Socket } from 'node:dgram'
import { connect } from 'node:net'
import { crc32 } from 'node:zlib'
import { encodeTree, type Tree } from '../../../src/wire/index.ts'
import { Inputs } from '../../support/fuzz-inputs.ts'
import { memoryOf } from '../../support/processes/process-cost.ts'
import { fromHex, memberlistVectors } from '../../support/vectors.ts'
import { ackTimes } from '../ack-times.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { FolkmootMember, type PoolMember } from '../pool-members.ts'
import { newKey } from './key-rotation.ts'

const PACKETS = 1_500
const STREAMS = 15
const FUZZED_PER_SECOND = 10_000
const MAX_FUZZ_GROWTH_MIB = 400
const STREAM_PATIENCE = 2_000
const MAX_PACKET_BYTES = 60_000
const BOUND = 20_000
/**
 * The share of the malformed packets that must be counted. The system drops some if they
 * come too fast.
 */
const MIN_COUNTED_RATIO = 0.5
/** Wrong lengths: of a part, a text, a map, a list, a state. */
const WRONG_LENGTHS = [
  '0701ffff0b81',
  '07ff',
  '04dbffffffff',
  '04dfffffffff',
  '00ddffffffff',
  '0683a44a6f696ec2a54e6f646573ceffffffffac5573657253746174654c656ece7fffffff',
  '0683a44a6f696ec2a54e6f646573ce7fffffffac5573657253746174654c656e00',
  '0affffffff',
  '0982a4416c676f00a3427566c6ffffffff',
].map(fromHex)
const REAL = memberlistVectors
  .map(({ hex }) => fromHex(hex))
  .filter(({ length }) => length < MAX_PACKET_BYTES)

type Make = () => Uint8Array

/** Packets that cannot be read. */
function malformed(pool: StressPool): Make {
  const { random } = pool
  const noise = (length: number) => Uint8Array.from({ length }, () => random.below(256))
  const summed = (bytes: Uint8Array) => {
    const packet = new Uint8Array(5 + bytes.length)
    packet[0] = 12
    new DataView(packet.buffer).setUint32(1, crc32(bytes))
    packet.set(bytes, 5)
    return packet
  }
  const makers: Make[] = [
    () => noise(1 + random.below(1_400)),
    () => {
      const whole = pool.pick(REAL)
      return whole.subarray(0, 1 + random.below(Math.min(24, whole.length - 1)))
    },
    // From type 64 on there is no message.
    () =>
      summed(Uint8Array.from(noise(2 + random.below(200)), (byte, i) => (i === 0 ? 64 + (byte & 63) : byte))),
    () => pool.pick(WRONG_LENGTHS),
  ]
  return () => pool.pick(makers)()
}

/** Suspect messages about live members, which must refute them. */
function suspicion(pool: StressPool): Make {
  return () => {
    const about = { Node: pool.pick(pool.members).name, Incarnation: 1 + pool.random.below(3) }
    return encodeTree({ type: 'message', name: 'suspect', fields: { ...about, From: 'nobody' } })
  }
}

/** Alive, suspect and dead messages about live members. */
function forgery(pool: StressPool): Make {
  const { random, members } = pool
  const claim = (): Tree => {
    const about = { Node: pool.pick(members).name, Incarnation: random.below(2 ** 31), From: 'nobody' }
    const kind = random.below(3)
    if (kind < 2) return { type: 'message', name: kind === 0 ? 'dead' : 'suspect', fields: about }
    const { Node, Incarnation } = about
    const machine = { Addr: Uint8Array.of(127, 99, 0, 1), Port: 1, Meta: new Uint8Array(0) }
    const fields = { Node, Incarnation, ...machine, Vsn: Uint8Array.of(1, 5, 2, 2, 5, 5) }
    return { type: 'message', name: 'alive', fields }
  }
  const inputs = new Inputs(random.fork())
  const keys = [Buffer.from(newKey(), 'base64')]
  return () => {
    if (random.below(2) === 0) return inputs.next().subarray(0, MAX_PACKET_BYTES)
    const plain = claim()
    if (random.below(2) === 0) return encodeTree(plain)
    const nonce = Uint8Array.from({ length: 12 }, () => random.below(256))
    const sealed = {
      type: 'encrypt',
      carrier: 'packet',
      version: 1,
      keyIndex: 0,
      nonce,
      inner: plain,
    } as const
    return encodeTree(sealed, { keys })
  }
}

/**
 * Sends this number of packets per second, and now and then a stream. Gives the number of packets.
 */
async function send(
  pool: StressPool,
  at: readonly PoolMember[],
  make: Make,
  perSecond: number,
  until: number,
): Promise<number> {
  const socket: Socket = createSocket('udp4')
  socket.on('error', () => undefined)
  let sent = 0
  const streams: Promise<void>[] = []
  await Promise.all([
    pool.evenly(perSecond, until, () => {
      const [ip, port] = pool.pick(at).address.split(':')
      socket.send(make(), Number(port), ip, () => undefined)
      sent += 1
    }),
    pool.evenly(Math.max(1, (perSecond * STREAMS) / PACKETS), until, () => {
      streams.push(sendStream(pool.pick(at), make()))
    }),
  ])
  await Promise.all(streams)
  socket.close()
  return sent
}

/** Some members wait for the rest of the stream until the timeout. */
function sendStream({ address }: PoolMember, bytes: Uint8Array): Promise<void> {
  const [host, port] = address.split(':')
  return new Promise((resolve) => {
    const socket = connect(Number(port), host, () => socket.write(bytes))
    const done = () => {
      socket.destroy()
      resolve()
    }
    socket.setTimeout(STREAM_PATIENCE, done)
    socket.on('data', () => undefined)
    for (const end of ['end', 'close', 'error']) socket.once(end, done)
  })
}

async function dropped(ours: readonly FolkmootMember[]): Promise<number> {
  const all = await Promise.all(ours.map((member) => member.counters()))
  const drops = all.flatMap((counters) =>
    Object.entries(counters).filter(([name]) => name.startsWith('drop.')),
  )
  return drops.reduce((sum, [, count]) => sum + count, 0)
}

/** Sends malformed packets to Folkmoot and suspicions to all. Dropped packets must be counted. */
export async function attacks(
  pool: StressPool,
  perSecond: number,
  until: number,
  ours: readonly FolkmootMember[] = pool.folkmoot,
): Promise<void> {
  const before = await dropped(ours)
  const [sent, suspicions] = await Promise.all([
    send(pool, ours, malformed(pool), perSecond, until),
    send(pool, pool.members, suspicion(pool), 2, until),
  ])
  count(pool, 'malformed', sent, (await dropped(ours)) - before, `; ${suspicions} suspicions of live members`)
}

/** Sends forged packets to all members of an encrypted cluster. */
export async function forgeries(pool: StressPool, perSecond: number, until: number): Promise<void> {
  const before = await dropped(pool.folkmoot)
  const sent = await send(pool, pool.members, forgery(pool), perSecond, until)
  const share = pool.folkmoot.length / pool.members.length
  count(pool, 'forged', Math.round(sent * share), (await dropped(pool.folkmoot)) - before, '')
}

function count(pool: StressPool, kind: string, sent: number, counted: number, also: string): void {
  pool.record.check(
    `${kind} packets are counted`,
    `${counted} counted of ${sent} sent${also}`,
    sent > 0 && counted >= MIN_COUNTED_RATIO * sent ? 'met' : 'not met',
  )
}

export const hostile: Scenario = {
  name: 'hostile',
  title: 'Malformed and forged packets',
  about: `Two clusters of three members of Folkmoot and two Serf agents get ${PACKETS} bad packets a second each, and some bad streams. The one without a key gets malformed packets, and suspicions of live members. The one with a key gets forged messages, plain or encrypted with another key. Folkmoot must count what it drops, and no member may fail.`,
  machines: 10,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    const sealed = pool.beside('k-')
    await pool.start({ folkmoot: 3, serf: 2 })
    await sealed.start({ folkmoot: 3, serf: 2, key: newKey() })
    const until = pool.end()
    await Promise.all([
      attacks(pool, PACKETS, until),
      forgeries(sealed, PACKETS, until),
      pool.sendEvents(20, until, () => [...pool.members, ...sealed.members]),
    ])
    await pool.recover(BOUND)
    await sealed.recover(BOUND)
  },
}

export const fuzz: Scenario = {
  name: 'fuzz',
  title: 'The inputs of the fuzz tests, at real sockets',
  about: `One member without a key gets ${FUZZED_PER_SECOND} randomly damaged copies of Serf's packets a second, and one in a hundred as a stream. It must keep answering pings, in bounded memory. \`--for 100s\` sends a million.`,
  machines: 1,
  // Some inputs are valid and name any address, which the member probes. A namespace contains that.
  needsFirewall: true,
  duration: 20_000,
  async play(pool) {
    // The recordings are about a member of this name.
    const member = await FolkmootMember.start('alpha', pool.machines.next(), {}, pool.record)
    pool.add(member)
    const inputs = new Inputs(pool.random.fork())
    const before = memoryOf(member.pid).resident
    const until = pool.end()
    const [sent, { pings, unanswered }] = await Promise.all([
      send(pool, [member], () => inputs.next().subarray(0, MAX_PACKET_BYTES), FUZZED_PER_SECOND, until),
      ackTimes(pool, member, until),
    ])
    pool.record.check(
      'most pings are answered meanwhile',
      `${pings - unanswered} of ${pings}, beside ${sent} packets of which ${await dropped([member])} were dropped`,
      unanswered < pings / 2 ? 'met' : 'not met',
    )
    const growth = Math.round((memoryOf(member.pid).peak - before) / 2 ** 20)
    pool.record.check(
      `resident memory grows by less than ${MAX_FUZZ_GROWTH_MIB} MiB`,
      `${growth} MiB`,
      growth < MAX_FUZZ_GROWTH_MIB ? 'met' : 'not met',
    )
    await pool.recover(BOUND)
  },
}

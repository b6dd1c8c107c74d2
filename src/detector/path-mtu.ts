/**
 * Sends gossip's packets, and detects MTU black holes. VPNs, tunnels and overlay networks have a
 * small MTU, and many silently drop larger packets. Pings are small and still get through, so
 * nothing else would notice.
 *
 * Only a large packet with several messages triggers a test, so an idle cluster has none.
 *
 *     large packet --> the last full ping was acked --> sent whole
 *                  '-> otherwise -------------------> split
 *
 *     full ping and short ping --> full one acked -------> retested in ten minutes
 *                              '-> only short one acked -> retested now, reported the third time
 *                              '-> none acked -----------> inconclusive
 *
 * This is not a probe: a lost ping causes no suspicion. A single message is never split.
 */
import { BoundedMap } from '../util/bounded-map.ts'
import { formatAddress } from '../wire/address.ts'
import { type Checksum, COMPOUND, CRC_BYTES, maxMessageBytes } from '../wire/framing/framing.ts'
import { makeCompound, writePacket } from '../wire/framing/packet.ts'
import { MESSAGE } from '../wire/message-types.ts'
import { FAN_OUT_FLAG, isFanOutFlag } from '../wire/messages/fan-out-flag.ts'
import type { DetectorContext } from './context.ts'
import { SAFE_PACKET_BYTES } from './packet-sender.ts'

/** Beyond this, the oldest address is evicted, and is tested again later. */
const MAX_PATHS = 16_384
/** Full pings that must be lost in a row, so that random loss does not cause a report. */
const MIN_LOST_PINGS = 3
/**
 * The time between tests of two peers, since full pings to a whole large cluster would be a load in
 * themselves. Untested peers get split packets.
 */
const PROBE_SPACING_MS = 200
/** How long a result is valid, and the minimum time between two reports. */
const RESULT_TTL_MS = 600_000
/** Any node at the address responds. */
const ANY_NAME = new Uint8Array(0)

interface MtuPath {
  readonly ip: string
  readonly port: number
  /** Whether the last full ping was acked. */
  passes: boolean
  /** Full pings lost in a row, while the short ones beside them were acked. */
  lost: number
  /** From this time on, a large packet triggers a full ping; `Infinity` while one is in flight. */
  testAt: number
}

export class PathMtu {
  readonly #context: DetectorContext
  readonly #paths = new BoundedMap<string, MtuPath>(MAX_PATHS)
  /** The earliest time at which another peer may be tested. */
  #nextTestAt = 0
  /** The earliest time at which another peer may be reported. */
  #nextReportAt = 0

  constructor(context: DetectorContext) {
    this.#context = context
  }

  /** The number of peers that recently received short packets but not full ones. */
  get small(): number {
    const { now } = this.#context.clock
    let count = 0
    for (const { lost, testAt } of this.#paths.values())
      if (lost >= MIN_LOST_PINGS && testAt > now) count += 1
    return count
  }

  send(message: Uint8Array, ip: string, port: number, checksum: Checksum): void {
    const { packetSender, framing } = this.#context
    const packet = writePacket(message, checksum, framing)
    const mayGoWhole = packet.length <= SAFE_PACKET_BYTES || message[0] !== MESSAGE.compound
    if (mayGoWhole || this.#passes(ip, port)) return packetSender.sendPacket(packet, ip, port)
    for (const part of split(message, maxMessageBytes(SAFE_PACKET_BYTES, framing)))
      packetSender.send(part, ip, port, checksum)
  }

  /** The peer at this address has left or was declared dead. */
  forget(ip: string, port: number): void {
    this.#paths.delete(formatAddress(ip, port))
  }

  /** This node has a new address, and may be in another network. */
  forgetAll(): void {
    this.#paths.clear()
  }

  #passes(ip: string, port: number): boolean {
    const address = formatAddress(ip, port)
    const path = this.#paths.get(address) ?? { ip, port, passes: false, lost: 0, testAt: 0 }
    if (!this.#paths.has(address)) this.#paths.set(address, path)
    const { now } = this.#context.clock
    if (now >= Math.max(path.testAt, this.#nextTestAt)) {
      this.#nextTestAt = now + PROBE_SPACING_MS
      this.#test(path)
    }
    return path.passes
  }

  #test(path: MtuPath): void {
    const { pings, packetSender, self } = this.#context
    const { ip, port } = path
    let isShortAcked = false
    path.testAt = Number.POSITIVE_INFINITY
    const short = pings.expectAck({
      onAck: () => {
        isShortAcked = true
      },
    })
    const full = pings.expectAck({
      onAck: () => {
        pings.forget(short)
        this.#conclude(path, 'passes')
      },
      onTimeout: () => {
        pings.forget(short)
        this.#conclude(path, isShortAcked ? 'lost' : 'silent')
      },
    })
    packetSender.send(self.ping(short, ANY_NAME), ip, port, 'plain')
    packetSender.send(this.#fullPing(full), ip, port, 'plain')
  }

  #conclude(path: MtuPath, result: 'passes' | 'lost' | 'silent'): void {
    const { clock } = this.#context
    path.passes = result === 'passes'
    path.lost = result === 'lost' ? path.lost + 1 : 0
    if (result === 'lost' && path.lost < MIN_LOST_PINGS) return this.#test(path)
    path.testAt = result === 'silent' ? clock.now : clock.now + RESULT_TTL_MS
    if (result === 'lost') this.#report(path)
  }

  /**
   * A ping of the maximum packet size. Serf and Folkmoot ignore the bytes after its fields. They
   * are random, since a tunnel could compress anything else.
   */
  #fullPing(seqNo: number): Uint8Array {
    const { environment, packetSender, self } = this.#context
    const message = new Uint8Array(packetSender.maxMessageBytes + CRC_BYTES)
    environment.fillRandom(message)
    message.set(self.ping(seqNo, ANY_NAME))
    return message
  }

  #report({ ip, port }: MtuPath): void {
    const { clock, environment, settings } = this.#context
    if (clock.now < this.#nextReportAt) return
    this.#nextReportAt = clock.now + RESULT_TTL_MS
    const text = `packets of ${settings.udpBufferSize} bytes do not reach ${formatAddress(ip, port)}, though short ones do`
    environment.log('warn', `${text}: a VPN or tunnel may drop them, so it now gets smaller packets`)
  }
}

/**
 * Splits a compound into several of at most `maxBytes` bytes each, except for single messages. The
 * last messages come first, since gossip puts the newest events in front. Each keeps the flag of a
 * fan-out.
 */
function split(compound: Uint8Array, maxBytes: number): Uint8Array[] {
  const parts = partsOf(compound)
  const hasFlag = parts[0][0] === MESSAGE.nack && isFanOutFlag(parts[0], 1, parts[0].length)
  const flag = hasFlag ? parts.splice(0, 1) : []
  const packets: Uint8Array[] = []
  while (parts.length > 0) {
    let start = parts.length
    let length = COMPOUND.overhead + flag.length * (COMPOUND.perPart + FAN_OUT_FLAG.length)
    do {
      start -= 1
      length += COMPOUND.perPart + parts[start].length
    } while (start > 0 && length + COMPOUND.perPart + parts[start - 1].length <= maxBytes)
    const some = [...flag, ...parts.splice(start)]
    packets.push(some.length === 1 ? some[0] : makeCompound(some))
  }
  return packets
}

function partsOf(compound: Uint8Array): Uint8Array[] {
  let at = COMPOUND.overhead + COMPOUND.perPart * compound[1]
  return Array.from({ length: compound[1] }, (_, i) => {
    const start = at
    at += (compound[2 + 2 * i] << 8) | compound[3 + 2 * i]
    return compound.subarray(start, at)
  })
}

/**
 * The TCP ping that accompanies the indirect pings, like `memberlist.sendPingAndWaitForAck`. UDP
 * may be blocked where TCP is not. A connection alone proves nothing, because a proxy also accepts
 * connections for dead members: only an ack with the right sequence number counts.
 */
import type { Settings } from '../../options/options.ts'
import { toLatin } from '../../util/bytes.ts'
import { isUnicast } from '../../wire/address.ts'
import { labelBytes } from '../../wire/framing/framing.ts'
import { StreamReader, type StreamStep } from '../../wire/framing/stream-reader.ts'
import { writeStream } from '../../wire/framing/stream-writer.ts'
import { readAck } from '../../wire/messages/pings.ts'
import type { DetectorContext } from '../context.ts'
import type { PingTarget } from '../pings.ts'
import type { Peer } from './probe-list.ts'

/**
 * The decompression slices that a response may use in one turn. An ack needs one. A decompression
 * bomb must not delay this node's acks.
 */
const MAX_SLICES = 4

const MIN_TCP_PING_PROTOCOL = 3

type TcpPingSettings = Pick<Settings, 'tcpFallbackPings' | 'tcpFallbackExcept'>

/** Whether TCP pings to a peer are allowed. */
export type MayPingOverTcp = (peer: Pick<Peer, 'name' | 'ip' | 'protocolMax'>) => boolean

export function tcpPingRule({ tcpFallbackPings, tcpFallbackExcept }: TcpPingSettings): MayPingOverTcp {
  const encoder = new TextEncoder()
  // One character per byte.
  const except = new Set(tcpFallbackExcept.map((name) => toLatin(encoder.encode(name))))
  return ({ name, ip, protocolMax }) =>
    tcpFallbackPings && protocolMax >= MIN_TCP_PING_PROTOCOL && isUnicast(ip) && !except.has(toLatin(name))
}

export class TcpPing {
  readonly #context: DetectorContext
  readonly #seqNo: number
  readonly #streamReader: StreamReader
  #state: 'open' | 'answered' | 'failed' = 'open'
  /** The peer's response says that it maintains watch connections. */
  isWatched = false

  /** Sends a ping with this sequence number. */
  constructor(context: DetectorContext, seqNo: number, { name, ip, port }: PingTarget) {
    const { self, framing, counters, environment } = context
    this.#context = context
    this.#seqNo = seqNo
    this.#streamReader = new StreamReader(framing, 'reply')
    const request = writeStream(self.ping(seqNo, name), framing)
    counters.add('memberlist.tcp.sent', request.length - labelBytes(framing))
    environment.dialPing(seqNo, ip, port, request)
  }

  get isAnswered(): boolean {
    return this.#state === 'answered'
  }

  get hasFailed(): boolean {
    return this.#state === 'failed'
  }

  /** Handles the whole response so far. */
  onData(bytes: Uint8Array): void {
    if (this.#state !== 'open') return
    this.#streamReader.push(bytes.subarray(this.#streamReader.received))
    const step = this.#step()
    if (step.kind === 'more') return
    const ack = step.kind === 'ack' ? readAck(step.bytes, step.start, step.end) : undefined
    this.isWatched = ack?.watch === true
    this.#finish(ack?.seqNo === this.#seqNo ? 'answered' : 'failed')
  }

  /** Closes the connection. Also called when it has failed, or when the probe is over. */
  close(): void {
    if (this.#state === 'open') this.#finish('failed')
  }

  #finish(state: 'answered' | 'failed'): void {
    this.#state = state
    this.#context.environment.closePing(this.#seqNo)
  }

  #step(): StreamStep {
    let step = this.#streamReader.step()
    for (let slices = 1; step.kind === 'working' && slices < MAX_SLICES; slices++)
      step = this.#streamReader.step()
    return step
  }
}

/** The pings of joins, which the detector sends. They test whether UDP works in both directions. */
import type { ResolvedAddress } from '../../mail/mail.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Outbox } from '../outbox.ts'

/** Pings that wait for an ack. Beyond this limit, the ack of the oldest is ignored. */
const MAX_PENDING_PINGS = 512
/** Any member acknowledges a ping without a name. */
const ANY_NAME = new Uint8Array(0)

export class JoinPings {
  readonly #outbox: Pick<Outbox, 'toDetector'>
  readonly #pending = new BoundedMap<number, () => void>(MAX_PENDING_PINGS)
  #lastNumber = 0

  constructor(outbox: Pick<Outbox, 'toDetector'>) {
    this.#outbox = outbox
  }

  send({ ip, port }: ResolvedAddress, onAck: () => void, name: Uint8Array = ANY_NAME): void {
    const number = ++this.#lastNumber
    this.#pending.set(number, onAck)
    this.#outbox.toDetector({ type: 'ping', number, name, ip, port })
  }

  onAck(number: number): void {
    const onAck = this.#pending.get(number)
    this.#pending.delete(number)
    onAck?.()
  }
}

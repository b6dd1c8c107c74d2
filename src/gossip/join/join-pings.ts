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
  #lastId = 0

  constructor(outbox: Pick<Outbox, 'toDetector'>) {
    this.#outbox = outbox
  }

  send({ ip, port }: ResolvedAddress, onAck: () => void, name: Uint8Array = ANY_NAME): void {
    const pingId = ++this.#lastId
    this.#pending.set(pingId, onAck)
    this.#outbox.toDetector({ type: 'ping', pingId, name, ip, port })
  }

  onAck(pingId: number): void {
    const onAck = this.#pending.get(pingId)
    this.#pending.delete(pingId)
    onAck?.()
  }
}

/**
 * Opens the second connections of busy links. The acceptor of a link listens while it has an offer open.
 *
 *     acceptor, on the link   `offer`: the port, and a random token
 *     dialer                  the SHA-256 of the token, so a peer cannot choose what is sent to a port
 *     acceptor                the token. Only now does the link move, since both directions work
 */
import { createHash } from 'node:crypto'
import { isEqual } from '../../util/bytes.ts'
import type { LinkContext, LinkStreams, Listener } from '../context.ts'
import { FRAME } from '../frames/protocol.ts'
import type { DirectConnection } from './direct-connection.ts'
import type { Link } from './link.ts'
import { type Wire, wireOf } from './wire.ts'

const TOKEN_BYTES = 32
/** An offer is open for 5 s. The dialer waits longer, since the acceptor may be blocked. */
export const OFFER_TICKS = 10
export const DIAL_TICKS = 20
/** Accepted connections that have not presented a token. A further one replaces the oldest. */
const MAX_UNIDENTIFIED = 256

interface Offer {
  readonly link: Link
  readonly token: Uint8Array
  ticks: number
}

/** A connection before the exchange of the token is complete. */
interface Opening {
  readonly wire: Wire
  /** Set only for connections that this process has dialled. */
  readonly dial: (Offer & { onFailed(): void }) | undefined
  received: Uint8Array
}

export class DirectPort {
  readonly #context: LinkContext
  /** By the hash of their tokens, in hex. */
  readonly #offers = new Map<string, Offer>()
  readonly #dialled = new Map<number, Opening>()
  readonly #accepted = new Map<number, Opening>()
  readonly #open = new Map<number, DirectConnection>()
  #loading: Promise<LinkStreams> | undefined
  #streams: LinkStreams | undefined
  #listener: Promise<Listener | undefined> | undefined
  #lastStream = 0

  constructor(context: LinkContext) {
    this.#context = context
  }

  get isActive(): boolean {
    return this.#offers.size + this.#dialled.size > 0
  }

  /** Resolves with false if the port cannot be opened now, as when another process has it. */
  async offer(link: Link): Promise<boolean> {
    const token = this.#context.environment.randomKey()
    const key = hashOf(token).toString('hex')
    this.#offers.set(key, { link, token, ticks: 0 })
    this.#context.keepTicking()
    this.#listener ??= this.#context
      .inContext(async () => (await this.#load()).listen?.())
      .catch(() => undefined)
    const listener = await this.#listener
    if (listener === undefined) this.#withdraw(key)
    else if (this.#offers.has(key)) link.send(FRAME.offer, listener.port, '', token)
    return listener !== undefined
  }

  /** Takes up an offer. */
  async dial(link: Link, ip: string, port: number, token: Uint8Array, onFailed: () => void): Promise<void> {
    if (port === 0 || port > 0xffff || token.length !== TOKEN_BYTES)
      return link.onViolation('an offer is malformed')
    const dial = { link, token: new Uint8Array(token), ticks: 0, onFailed }
    const streams = await this.#context.inContext(() => this.#load())
    if (link.isClosed) return
    const id = --this.#lastStream
    this.#dialled.set(id, { wire: this.#wire(streams, id), dial, received: new Uint8Array(0) })
    this.#context.inContext(() => streams.dial(id, ip, port))
  }

  tick(): void {
    for (const [key, offer] of this.#offers)
      if (++offer.ticks > OFFER_TICKS || offer.link.isClosed) this.#withdraw(key)
    for (const opening of this.#dialled.values()) {
      const { dial, wire } = opening
      if (dial?.link.isClosed) wire.destroy()
      else if (dial !== undefined && ++dial.ticks > DIAL_TICKS) this.#fail(opening)
    }
  }

  /** Call this after the links are closed. */
  async close(): Promise<void> {
    const listener = this.#listener
    this.#offers.clear()
    this.#listener = undefined
    ;(await listener)?.close()
    await (await this.#loading?.catch(() => undefined))?.close()
  }

  #withdraw(key: string): void {
    if (!this.#offers.delete(key) || this.#offers.size > 0) return
    void this.#listener?.then((listener) => listener?.close())
    this.#listener = undefined
    for (const { wire } of this.#accepted.values()) wire.destroy()
  }

  async #load(): Promise<LinkStreams> {
    this.#loading ??= this.#context.environment.streams({
      accepted: (id) => this.#onAccepted(id),
      connected: (id) => {
        const { dial, wire } = this.#dialled.get(id) ?? {}
        if (dial !== undefined) wire?.write([hashOf(dial.token)], TOKEN_BYTES)
      },
      data: (id, bytes) => {
        const connection = this.#open.get(id)
        if (connection === undefined) this.#readToken(id, bytes)
        else connection.onData(bytes)
      },
      closed: (id, error) => {
        const opening = this.#dialled.get(id) ?? this.#accepted.get(id)
        if (opening !== undefined) this.#fail(opening)
        else this.#open.get(id)?.onEnd(error || 'the member has closed the connection')
      },
    })
    this.#streams = await this.#loading
    return this.#streams
  }

  #onAccepted(id: number): void {
    if (this.#streams === undefined) return
    const wire = this.#wire(this.#streams, id)
    if (this.#offers.size === 0) return wire.destroy()
    const [oldest] = this.#accepted.values()
    if (this.#accepted.size >= MAX_UNIDENTIFIED) oldest.wire.destroy()
    this.#accepted.set(id, { wire, dial: undefined, received: new Uint8Array(0) })
  }

  #readToken(id: number, bytes: Uint8Array): void {
    const opening = this.#dialled.get(id) ?? this.#accepted.get(id)
    if (opening === undefined) return
    if (opening.received.length + bytes.length > TOKEN_BYTES) return this.#fail(opening)
    const received = Buffer.concat([opening.received, bytes])
    opening.received = received
    if (received.length < TOKEN_BYTES) return
    const { dial, wire } = opening
    const offer = dial ?? this.#offers.get(received.toString('hex'))
    if (offer === undefined || (dial !== undefined && !isEqual(received, dial.token)))
      return this.#fail(opening)
    if (offer.link.isClosed) return wire.destroy()
    this.#dialled.delete(id)
    this.#accepted.delete(id)
    this.#open.set(id, offer.link.addConnection(wire))
    if (dial !== undefined) return dial.link.move()
    wire.write([offer.token], TOKEN_BYTES)
    this.#withdraw(received.toString('hex'))
  }

  #fail({ wire, dial }: Opening): void {
    wire.destroy()
    dial?.onFailed()
  }

  #wire(streams: LinkStreams, id: number): Wire {
    return wireOf(streams, id, () => {
      for (const table of [this.#dialled, this.#accepted, this.#open]) table.delete(id)
    })
  }
}

function hashOf(token: Uint8Array): Buffer {
  return createHash('sha256').update(token).digest()
}

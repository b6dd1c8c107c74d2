/**
 * Opens the second connections of busy links. The acceptor of a link listens while it has an offer open.
 *
 *     acceptor, on the link   `offer`: the port, and a random token
 *     dialer                  the SHA-256 of the token, so a peer cannot choose what is sent to a port
 *     acceptor                the token
 *     both, if they use TLS   the handshake, after which the acceptor sends the token again
 *
 * The dialer moves the link after the last token, since only then both ends know that the connection works.
 */
import { createHash } from 'node:crypto'
import { isEqual } from '../../util/bytes.ts'
import type { LinkContext, LinkStreams, Listener } from '../context.ts'
import { EMPTY, FRAME } from '../frames/protocol.ts'
import type { DirectConnection } from './direct-connection.ts'
import type { Link } from './link.ts'
import { type Wire, wireOf } from './wire.ts'

const TOKEN_BYTES = 32
/** An offer is open for 5 s. A connection may take 10 s to open, since its other end may be blocked. */
const OFFER_TICKS = 10
const OPENING_TICKS = 20
/** Accepted connections without a token, or in their handshake. A further one replaces the oldest. */
const MAX_OPENINGS = 256

interface Offer {
  readonly link: Link
  readonly token: Uint8Array
  ticks: number
}

/** A connection that its link cannot use yet. */
interface Opening {
  readonly wire: Wire
  /** Undefined until an accepted connection has named one. */
  offer: Offer | undefined
  /** Undefined if it was accepted. */
  readonly onFailed: (() => void) | undefined
  stage: 'plain' | 'handshake' | 'secure'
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
    return this.#offers.size + this.#dialled.size + this.#accepted.size > 0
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
    const offer = { link, token: new Uint8Array(token), ticks: 0 }
    const streams = await this.#context.inContext(() => this.#load())
    if (link.isClosed) return
    const id = --this.#lastStream
    this.#dialled.set(id, { wire: this.#wire(streams, id), offer, onFailed, stage: 'plain', received: EMPTY })
    this.#context.inContext(() => streams.dial(id, ip, port))
  }

  tick(): void {
    for (const [key, offer] of this.#offers)
      if (++offer.ticks > OFFER_TICKS || offer.link.isClosed) this.#withdraw(key)
    for (const opening of [...this.#dialled.values(), ...this.#accepted.values()]) {
      const { offer, wire } = opening
      if (offer?.link.isClosed) wire.destroy()
      else if (offer !== undefined && ++offer.ticks > OPENING_TICKS) this.#fail(opening)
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
    for (const { wire, offer } of this.#accepted.values()) if (offer === undefined) wire.destroy()
  }

  async #load(): Promise<LinkStreams> {
    this.#loading ??= this.#context.environment.streams({
      accepted: (id) => this.#onAccepted(id),
      connected: (id) => {
        const { offer, wire } = this.#dialled.get(id) ?? {}
        if (offer !== undefined) wire?.write([hashOf(offer.token)], TOKEN_BYTES)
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
    if (this.#accepted.size >= MAX_OPENINGS) oldest.wire.destroy()
    this.#accepted.set(id, { wire, offer: undefined, onFailed: undefined, stage: 'plain', received: EMPTY })
  }

  #readToken(id: number, bytes: Uint8Array): void {
    const opening = this.#dialled.get(id) ?? this.#accepted.get(id)
    if (opening === undefined) return
    if (opening.stage === 'handshake' || opening.received.length + bytes.length > TOKEN_BYTES)
      return this.#fail(opening)
    const received = Buffer.concat([opening.received, bytes])
    opening.received = received
    if (received.length < TOKEN_BYTES) return
    opening.received = EMPTY
    if (opening.offer === undefined) this.#onHash(id, opening, received.toString('hex'))
    else if (isEqual(received, opening.offer.token)) this.#advance(id, opening, opening.offer)
    else this.#fail(opening)
  }

  #onHash(id: number, opening: Opening, key: string): void {
    const offer = this.#offers.get(key)
    if (offer === undefined) return this.#fail(opening)
    opening.offer = { ...offer, ticks: 0 }
    this.#advance(id, opening, offer)
    if (!offer.link.isClosed) this.#withdraw(key)
  }

  /** The dialer has read the token, or it is the acceptor's turn to send it. */
  #advance(id: number, opening: Opening, offer: Offer): void {
    const { link, token } = offer
    const { wire } = opening
    if (link.isClosed) return wire.destroy()
    const isDialer = this.#dialled.has(id)
    if (!isDialer) wire.write([token], TOKEN_BYTES)
    const key = link.tlsKey
    if (key !== undefined && opening.stage === 'plain') {
      opening.stage = 'handshake'
      return this.#streams?.startTls?.(id, {
        role: isDialer ? 'initiator' : 'responder',
        key,
        onSecure: () => {
          opening.stage = 'secure'
          if (!isDialer) this.#advance(id, opening, offer)
        },
        onForgery: () => this.#context.counters.add('links.violations'),
      })
    }
    this.#dialled.delete(id)
    this.#accepted.delete(id)
    this.#open.set(id, link.addConnection(wire))
    if (isDialer) link.move()
  }

  #fail({ wire, onFailed }: Opening): void {
    wire.destroy()
    onFailed?.()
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

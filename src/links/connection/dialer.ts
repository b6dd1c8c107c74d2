/**
 * Opens the TCP connections of outbound links. It sends the opener and reads the greeting (see
 * `wire/messages/link-opener.ts`), and then hands the connection to the link.
 */
import type { LinkOpener } from '../../mail/commands.ts'
import type { Member } from '../../mail/member.ts'
import { messageOf } from '../../util/error-text.ts'
import { type Greeting, readGreeting, writeOffer } from '../../wire/messages/link-opener.ts'
import type { LinkContext, LinkStreams } from '../context.ts'
import { EMPTY } from '../frames/protocol.ts'
import type { DirectPort } from './direct-port.ts'
import type { Link } from './link.ts'
import { type Wire, wireOf } from './wire.ts'

/**
 * A first `publish()` in a large cluster opens its links in groups of this size. That keeps the event
 * loop responsive, and stays below a member's limit for concurrent connections from one address.
 */
const MAX_CONCURRENT_DIALS = 32
/**
 * A connection without a greeting for 8 s is dead, since the peer's gossip thread greets even while
 * its main thread is blocked. With `threads: 'none'`, a member that is blocked for so long fails
 * its probes too.
 */
const GREETING_TICKS = 16

export interface Dial {
  readonly link: Link
  readonly member: Member
  readonly process: number
  onGreeting(greeting: Greeting, isEncrypted: boolean): void
}

interface Stream extends Dial {
  readonly wire: Wire
  readonly opener: LinkOpener
  readonly secret: Uint8Array
  /** The start of the greeting. Undefined when it is complete. */
  received: Uint8Array | undefined
  ticks: number
}

export class Dialer {
  readonly directPort: DirectPort
  readonly #context: LinkContext
  readonly #connectToSelf: (link: Link) => void
  readonly #open = new Map<number, Stream>()
  /** Dials that wait to start, and those that have started since the last tick. */
  readonly #queued = new Map<Link, Dial>()
  readonly #urgent = new Set<Link>()
  readonly #active = new Set<Link>()
  #streams: Promise<LinkStreams> | undefined
  #lastStream = 0
  #keyChanges = 0

  constructor(context: LinkContext, directPort: DirectPort, connectToSelf: (link: Link) => void) {
    this.#context = context
    this.directPort = directPort
    this.#connectToSelf = connectToSelf
  }

  dial(dial: Dial): void {
    const { nodeName, isShared } = this.#context.environment
    if (dial.member.name === nodeName && !isShared) return this.#connectToSelf(dial.link)
    this.#queued.set(dial.link, dial)
    this.#advance()
  }

  /** Requests do not wait behind the dials of a `publish()`. */
  expedite(link: Link): void {
    if (this.#queued.has(link)) this.#urgent.add(link)
    this.#advance()
  }

  /** The link is open or closed. */
  onFinished(link: Link): void {
    this.#queued.delete(link)
    if (this.#active.delete(link)) this.#advance()
  }

  /** Retires the links whose openers these keys would not produce. `keys` are fingerprints. */
  onKeys(keys: readonly string[]): void {
    this.#keyChanges += 1
    for (const { link, opener } of [...this.#open.values()])
      if (opener.key === undefined ? keys.length > 0 : !keys.includes(opener.key)) link.retire()
  }

  /** Times out greetings, and frees all dial slots, so that silent members do not block queued dials. */
  tick(): void {
    for (const stream of [...this.#open.values()])
      if (stream.received !== undefined && ++stream.ticks > GREETING_TICKS)
        stream.link.close('the handshake timed out')
    this.#active.clear()
    this.#advance()
  }

  async close(): Promise<void> {
    const streams = await this.#streams?.catch(() => undefined)
    await streams?.close()
  }

  #advance(): void {
    this.#startAll(this.#urgent, 2 * MAX_CONCURRENT_DIALS)
    this.#startAll(this.#queued.keys(), MAX_CONCURRENT_DIALS)
  }

  #startAll(links: Iterable<Link>, limit: number): void {
    for (const link of links) {
      if (this.#active.size >= limit) return
      const dial = this.#queued.get(link)
      this.#urgent.delete(link)
      if (dial === undefined) continue
      this.#queued.delete(link)
      this.#active.add(link)
      this.#context.inContext(() => this.#start(dial)).catch((error: unknown) => link.close(messageOf(error)))
    }
  }

  async #start(dial: Dial): Promise<void> {
    const { environment } = this.#context
    const { link, member } = dial
    const secret = environment.randomKey()
    const offer = writeOffer({ receiver: dial.process, sender: environment.processId, secret })
    const keyChanges = this.#keyChanges
    const opener = await environment.opener(member.name, offer)
    if (link.isClosed) return
    this.#streams ??= this.#newStreams()
    const streams = await this.#streams
    if (link.isClosed) return
    if (keyChanges !== this.#keyChanges) return this.#start(dial)
    const id = --this.#lastStream
    const wire = wireOf(streams, id, () => this.#open.delete(id))
    link.wire = wire
    link.key = opener.key
    this.#open.set(id, { ...dial, wire, opener, secret, received: EMPTY, ticks: 0 })
    streams.dial(id, member.address, member.port)
  }

  #newStreams(): Promise<LinkStreams> {
    return this.#context.environment.streams({
      accepted: () => undefined,
      connected: (id) => {
        const stream = this.#open.get(id)
        stream?.wire.write([stream.opener.bytes], stream.opener.bytes.length)
      },
      data: (id, bytes) => {
        const stream = this.#open.get(id)
        if (stream?.received === undefined) stream?.link.read(bytes)
        else if (bytes.length > 0) this.#readGreeting(stream, Buffer.concat([stream.received, bytes]))
      },
      closed: (id, error) => this.#open.get(id)?.link.onEnd(error || 'the member has closed the connection'),
    })
  }

  #readGreeting(stream: Stream, bytes: Uint8Array): void {
    const { link, member, opener, secret } = stream
    const greeting = readGreeting(bytes)
    stream.received = greeting === 'incomplete' ? bytes : undefined
    if (greeting === 'incomplete') return
    if (greeting === 'invalid')
      return link.close('the member rejects the link, likely because the keys differ')
    const isEncrypted = opener.key !== undefined
    stream.onGreeting(greeting, isEncrypted)
    if (!greeting.isAccepted) link.close('the member does not accept the link now')
    if (link.isClosed) return
    const names = { dialer: this.#context.environment.nodeName, acceptor: member.name }
    const terms = { ...names, secret, greeting: bytes.subarray(0, greeting.length) }
    link.start('initiator', isEncrypted ? terms : undefined)
    link.read(bytes.subarray(greeting.length))
  }
}

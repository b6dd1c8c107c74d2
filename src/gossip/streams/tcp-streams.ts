/**
 * TCP streams, with one message in each direction and one deadline for the whole exchange. Only a
 * ping with `More` is followed by a second exchange: see `member-dial.ts`. The environment
 * owns the sockets; this file handles only bytes and deadlines.
 *
 *     accepted --> message --+-- ping ------> ack
 *                            +-- watch ping: ack, and the stream stays open (`watched-streams.ts`)
 *                            +-- link ping: the stream goes to `link-relay.ts`
 *                            +-- push/pull -> forwarded, answered with this node's state
 *                            '-- user ------> forwarded
 *     dialled  --> connected --> (ping --> ack) --> request --> response
 *
 * The deadline is absolute, so a peer cannot keep a stream open by trickling bytes.
 */

import type { Refusal } from '../../errors/joins.ts'
import type { ToGossip } from '../../mail/mail.ts'
import { toLatin } from '../../util/bytes.ts'
import { FramingWarnings } from '../../util/log-limiter.ts'
import type { MetricName } from '../../util/metric-names.ts'
import { labelBytes, outgoingEncryption } from '../../wire/framing/framing.ts'
import type { Key } from '../../wire/framing/keyring.ts'
import {
  LARGE_STREAM_BYTES,
  StreamReader,
  type StreamSide,
  type StreamStep,
} from '../../wire/framing/stream-reader.ts'
import { StreamWriter, writeStream } from '../../wire/framing/stream-writer.ts'
import { MAX_PEER_NAME_BYTES } from '../../wire/messages/claim.ts'
import {
  type Ack,
  type Ping,
  readAck,
  readPing,
  writeAck,
  writeError,
  writePing,
} from '../../wire/messages/pings.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import {
  describeRefusal,
  type Exchange,
  type Findings,
  KEY_REASONS,
  SILENT_CLOSE_MESSAGE,
} from './exchange.ts'
import { type InboundStream, recordEnd, STILL_OPEN, type StreamEnds, streamToClose } from './stream-limits.ts'
import { CLOSE_REASON, MAX_WATCHED_STREAMS, type WatchEnd, WatchedStreams } from './watched-streams.ts'

export type StreamMail = Extract<ToGossip, { type: `stream-${string}` }>

/**
 * The state of a peer as it was received: entries of members from `nodesStart` on, then
 * Serf's part.
 */
export type RemoteState = Extract<StreamStep, { kind: 'push-pull' }>

/**
 * A message on a stream that a peer opened. A push/pull must be followed by `answer` or `refuse`.
 */
export type StreamMessage = RemoteState | Extract<StreamStep, { kind: 'user' }>

/**
 * A request on an outgoing stream. Either `answered` or `failed` is called, unless the stream is
 * cancelled.
 */
export interface StateRequest {
  kind: 'push-pull'
  /** Writes the message in slices, as `encode` returns it. */
  write(side: StreamSide): Generator<void, Uint8Array>
  answered(state: RemoteState): void
  failed(error: string, findings: Findings): void
}

/** What the timeout of a ping limits. After a `dial` in time, the ack may take `tcpTimeout`. */
export type TimeoutScope = 'ack' | 'dial'

export interface PingRequest {
  kind: 'ping'
  name: Uint8Array
  timeoutOf: TimeoutScope
  /** Takes over the stream if the ack allows that. `answered` is then not called. */
  next?: StateRequest
  answered(): void
  failed(error: string, findings: Findings): void
}

/** Bytes that are no message, so every response is a failure: see `join/port-check.ts`. */
interface BytesRequest {
  kind: 'bytes'
  bytes: Uint8Array
  failed(error: string, findings: Findings): void
}

type Request = StateRequest | PingRequest | BytesRequest

interface Stream extends InboundStream, StreamEnds {
  readonly id: number
  /** The ID of the first stream, if a push/pull needs several. */
  readonly exchangeId: number
  received: number
  /**
   * Undefined once the message is complete, so that its buffer is not retained until the deadline.
   */
  reader: StreamReader | undefined
  /** Undefined on streams that peers opened. */
  request: Request | undefined
  deadlineAt: number
  isConnected: boolean
  /** The message is complete. More bytes are ignored. */
  isSettled: boolean
  /** It carries its second exchange. A third would let a peer renew the deadline without end. */
  isContinued: boolean
}

/** A ping that asks to turn its stream into a link. */
export interface LinkRequest {
  readonly stream: number
  readonly ip: string
  readonly source: Uint8Array
  readonly offer: Uint8Array
  /** The key that has decrypted it. Undefined if it was not encrypted. */
  readonly key: Key | undefined
}

/** A stream that a peer has opened. */
export type PeerStream = Pick<Stream, 'id' | 'ip'>

/** The total for incomplete messages on all streams. The stream that exceeds it is closed. */
const MAX_BUFFERED_BYTES = 256 * 1024 * 1024

export interface StreamListener {
  /** Receives a complete message from a peer. */
  onMessage(message: StreamMessage, stream: PeerStream): void
  /** The process of this member no longer holds its stream. */
  onWatchedEnded(name: string, ip: string, end: WatchEnd): void
  /** Returns whether it takes over the stream. */
  onLink(request: LinkRequest): boolean
}

export class TcpStreams {
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #listener: StreamListener
  readonly #open = new Map<number, Stream>()
  readonly #framingWarnings: FramingWarnings
  /** Streams that members keep open. They are in no other list. */
  readonly watched = new WatchedStreams()
  #dialled = 0

  constructor(context: GossipContext, environment: GossipEnvironment, listener: StreamListener) {
    const { log, framing, settings } = context
    this.#context = context
    this.#environment = environment
    this.#listener = listener
    this.#framingWarnings = new FramingWarnings(log, framing.label, settings.keyringFile)
  }

  get size(): number {
    return this.#open.size
  }

  /** Whether a dialled peer may have this node's state, and has not responded yet. */
  get isStateInFlight(): boolean {
    for (const { request, isConnected } of this.#open.values())
      if (isConnected && request?.kind === 'push-pull') return true
    return false
  }

  /** The peer's address; empty for a stream that is closed. */
  ipOf(stream: number): string {
    return this.#open.get(stream)?.ip ?? ''
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { deadlineAt } of this.#open.values()) next = Math.min(next, deadlineAt)
    return next
  }

  /**
   * Dials a member for a push/pull. Returns the stream's ID: dialled streams count down, accepted
   * ones up. A further stream of the same push/pull passes the first ID as `exchangeId`.
   */
  dial(ip: string, port: number, request: Request, exchangeId?: number): number {
    const { self, clock, settings } = this.#context
    this.#dialled -= 1
    // A muted node must appear dead, so its streams time out immediately.
    const deadlineAt = self.isMuted ? clock.now : clock.now + settings.tcpTimeout
    this.#add(this.#dialled, request, ip, deadlineAt, exchangeId)
    if (!self.isMuted) this.#environment.dial(this.#dialled, ip, port)
    return this.#dialled
  }

  /**
   * Pings a member by name. `done` receives an empty string if it responds within `timeout`
   * milliseconds, and otherwise the error.
   */
  ping(
    ip: string,
    port: number,
    name: Uint8Array,
    timeout: number,
    done: Exchange['done'],
    timeoutOf: TimeoutScope = 'ack',
  ): void {
    const { clock, settings } = this.#context
    this.#dialled -= 1
    const request: PingRequest = {
      kind: 'ping',
      name,
      timeoutOf,
      answered: () => done('', {}),
      failed: done,
    }
    this.#add(this.#dialled, request, ip, clock.now + Math.min(timeout, settings.tcpTimeout))
    this.#environment.dial(this.#dialled, ip, port)
  }

  /**
   * Drops a dialled stream without calling its request. A state that was received already
   * is still merged.
   */
  cancel(exchangeId: number): void {
    for (const stream of this.#open.values()) if (stream.exchangeId === exchangeId) this.#close(stream)
  }

  receive(mail: StreamMail): void {
    const { clock, settings, counters } = this.#context
    switch (mail.type) {
      case 'stream-accepted':
        counters.add('memberlist.tcp.accept')
        this.#makeRoom(mail.ip)
        return this.#add(mail.stream, undefined, mail.ip, clock.now + settings.tcpTimeout)
      case 'stream-connected':
        return this.#onConnected(mail.stream)
      case 'stream-data':
        return this.#onData(mail.stream, mail.bytes)
      case 'stream-closed':
        return this.#onClosed(mail.stream, mail.error)
    }
  }

  /** Compresses and encrypts a message in slices. */
  *encode(message: Uint8Array, side: StreamSide): Generator<void, Uint8Array> {
    const writer = new StreamWriter(message, this.#context.framing, side)
    while (!writer.step()) yield
    return writer.result()
  }

  /** Answers a push/pull of a peer with an encoded message. */
  answer({ id }: PeerStream, bytes: Uint8Array): void {
    const { clock, settings } = this.#context
    const stream = this.#open.get(id)
    if (stream === undefined) return
    stream.deadlineAt = clock.now + settings.tcpTimeout
    this.#write(stream, bytes)
    this.#finish(stream)
  }

  /** Closes a stream of a peer, with an error message unless `reply` is empty. */
  refuse({ id }: PeerStream, reason: string, reply: string): void {
    const { counters, framing } = this.#context
    const stream = this.#open.get(id)
    counters.add(`drop.stream-${reason}`)
    if (stream === undefined) return
    if (reply !== '') this.#write(stream, writeStream(writeError(reply), framing, 'reply'))
    this.#finish(stream)
  }

  #onConnected(id: number): void {
    const stream = this.#open.get(id)
    if (stream?.request === undefined) return
    const { request } = stream
    stream.isConnected = true
    if (request.kind === 'ping') this.#sendPing(stream, request)
    else if (request.kind === 'bytes') this.#environment.write(id, request.bytes.slice())
    else this.#startRequest(stream, request)
  }

  /** Prepares a stream for the push/pull that follows its ping. */
  #continue(stream: Stream): void {
    const { framing, clock, settings } = this.#context
    // Only the first message has the label, since a proxy may remove it from the start of a stream.
    stream.reader = new StreamReader(framing, 'reply')
    stream.isSettled = false
    stream.isContinued = true
    // One timeout is for the round trip, so that the state has as much time as on a new stream.
    stream.deadlineAt = clock.now + 2 * settings.tcpTimeout
  }

  #onData(id: number, bytes: Uint8Array): void {
    if (this.watched.has(id) && bytes[0] === CLOSE_REASON.restart) return this.#endWatched(id, 'restart')
    // The member announces that others watch it now, and that it is about to close this stream.
    if (this.watched.remove(id) !== undefined) return this.#environment.destroy(id)
    const stream = this.#open.get(id)
    if (stream?.reader === undefined || stream.isSettled) return
    stream.reader.push(bytes)
    stream.received = stream.reader.received
    if (this.#unfinishedBytes() <= MAX_BUFFERED_BYTES) this.#advance(stream, stream.reader)
    else this.#giveUp(stream, 'drop.stream-memory', 'too many bytes are on their way')
  }

  /** Bytes of incomplete messages. There are few streams, so they are added up each time. */
  #unfinishedBytes(): number {
    let bytes = 0
    for (const { reader } of this.#open.values()) bytes += reader?.received ?? 0
    return bytes
  }

  /** Closes a stream of a peer if there are too many, in all or from one address. */
  #makeRoom(ip: string): void {
    const surplus = streamToClose(this.#inbound(), ip)
    if (surplus !== undefined) this.#giveUp(surplus.stream, surplus.counter, '')
  }

  *#inbound(): Iterable<Stream> {
    for (const stream of this.#open.values()) if (stream.request === undefined) yield stream
  }

  #giveUp(stream: Stream, counter: MetricName, error: string): void {
    this.#context.counters.add(counter)
    this.#close(stream)
    stream.request?.failed(error, {})
  }

  #close({ id }: Stream): void {
    this.#environment.destroy(id)
    this.#open.delete(id)
  }

  /** The peer has closed the stream by which it was watched, or the stream broke. */
  #endWatched(id: number, end: WatchEnd): void {
    const member = this.watched.remove(id)
    this.#environment.destroy(id)
    if (member !== undefined) this.#listener.onWatchedEnded(member.name, member.ip, end)
  }

  #onClosed(id: number, error: string): void {
    if (this.watched.has(id)) return this.#endWatched(id, 'unannounced')
    const stream = this.#open.get(id)
    // A peer may half-close before it has the response. The deadline closes the stream.
    if (stream?.isSettled) return recordEnd(stream, 'theirs')
    if (stream === undefined) return
    this.#close(stream)
    if (stream.request !== undefined) {
      if (error === '')
        stream.request.failed(SILENT_CLOSE_MESSAGE, {
          refusal: 'label',
          overload: 'possible',
          isClosed: true,
        })
      // Members close streams when one address has too many, so a broken connection may
      // have this cause.
      else stream.request.failed(error, stream.isConnected ? { overload: 'possible', isClosed: true } : {})
    } else if ((stream.reader?.received ?? 0) > 0) this.#context.counters.add('drop.stream-cut-short')
  }

  /** Closes the streams whose deadline has passed. */
  wake(): void {
    const { clock, settings } = this.#context
    for (const stream of this.#open.values()) {
      if (clock.now < stream.deadlineAt) continue
      if (stream.isSettled) this.#close(stream)
      else this.#giveUp(stream, 'drop.stream-timeout', `no answer within ${settings.tcpTimeout} ms`)
    }
  }

  #add(id: number, request: Stream['request'], ip: string, deadlineAt: number, exchangeId = id): void {
    const reader = new StreamReader(this.#context.framing, request === undefined ? 'opener' : 'reply')
    const state = { received: 0, isConnected: false, isSettled: false, isContinued: false, ...STILL_OPEN }
    this.#open.set(id, { id, exchangeId, reader, request, ip, deadlineAt, ...state })
  }

  #advance(stream: Stream, reader: StreamReader): void {
    const step = reader.step()
    if (step.kind === 'more') return
    if (step.kind === 'working') {
      stream.isSettled = true
      this.#context.tasks.add(this.#decode(stream, reader))
    } else this.#settle(stream, step)
  }

  /** Decrypts and decompresses a long message in slices. */
  *#decode(stream: Stream, reader: StreamReader): Generator<void, void> {
    let step = reader.step()
    while (step.kind === 'working') {
      yield
      step = reader.step()
    }
    stream.isSettled = false
    if (step.kind !== 'more') this.#settle(stream, step)
  }

  #settle(stream: Stream, step: StreamStep): void {
    stream.isSettled = true
    this.#warnIfNearLimit(stream)
    const { reader } = stream
    stream.reader = undefined
    if (stream.request === undefined) this.#serve(stream, step, reader)
    else this.#conclude(stream, stream.request, step)
  }

  /** Warns of an encrypted message that is near the limit, while peers still accept it. */
  #warnIfNearLimit({ reader, ip }: Stream): void {
    const { counters, log } = this.#context
    const bytes = reader?.sealedLength ?? 0
    if (bytes === 0) return
    counters.observe('memberlist.size.remote', bytes)
    if (bytes > LARGE_STREAM_BYTES) log('warn', `a stream of ${bytes} bytes from ${ip} is near the limit`)
  }

  /** Handles a message on a stream that a peer has opened. */
  #serve(stream: Stream, step: StreamStep, reader: StreamReader | undefined): void {
    const { counters, self } = this.#context
    if (self.isMuted && (step.kind === 'push-pull' || step.kind === 'ping')) {
      counters.add('drop.host-stalled')
      return this.#finish(stream)
    }
    switch (step.kind) {
      case 'push-pull':
        return this.#listener.onMessage(step, stream)
      case 'ping':
        this.#answerPing(stream, readPing(step.bytes, step.start, step.end), reader)
        return
      case 'user':
        if (step.payload.length > 0) this.#listener.onMessage(step, stream)
        this.#finish(stream)
        return
      case 'refused':
        if (step.reason === 'type') this.#warnOfOtherProtocol(stream)
        else this.#warnOfUnknownPeer(stream, step.reason)
        this.refuse(stream, step.reason, step.reply)
        return
      default:
        counters.add('drop.stream-type')
        this.#finish(stream)
    }
  }

  #answerPing(stream: Stream, ping: Ping | undefined, reader: StreamReader | undefined): void {
    const { counters, framing, self } = this.#context
    if (ping === undefined || ping.sourceNode.length > MAX_PEER_NAME_BYTES) counters.add('drop.stream-ping')
    else if (!self.answersTo(ping.node)) counters.add('drop.ping-for-another')
    else if (ping.link !== undefined) {
      const { id, ip } = stream
      if (
        this.#listener.onLink({ stream: id, ip, source: ping.sourceNode, offer: ping.link, key: reader?.key })
      )
        return void this.#open.delete(id)
    } else {
      const more = ping.more === true && !stream.isContinued
      this.#write(stream, writeStream(writeAck(ping.seqNo, null, { watch: true, more }), framing, 'reply'))
      if (more) return this.#continue(stream)
      // A member that has given up on this response has already sent its reason for closing.
      if (ping.watch && !reader?.hasTrailingBytes && this.#watch(stream, toLatin(ping.sourceNode))) return
    }
    this.#finish(stream)
  }

  /** Keeps the stream open until this member's process exits. Returns false if there is no room. */
  #watch({ id, ip }: Stream, name: string): boolean {
    const before = this.watched.find(name, ip)
    if (before === undefined && this.watched.size >= MAX_WATCHED_STREAMS) return false
    if (before !== undefined) {
      this.watched.remove(before)
      this.#environment.destroy(before)
    }
    this.watched.add(id, name, ip)
    this.#open.delete(id)
    return true
  }

  #startRequest(stream: Stream, request: StateRequest): void {
    const { counters, tasks, clock } = this.#context
    counters.add('memberlist.tcp.connect')
    tasks.add(this.#sendRequest(stream, request, clock.now))
  }

  *#sendRequest(stream: Stream, request: StateRequest, startedAt: number): Generator<void, void> {
    const bytes = yield* request.write(stream.isContinued ? 'reply' : 'opener')
    stream.deadlineAt = startedAt + 2 * this.#context.settings.tcpTimeout
    if (this.#open.get(stream.id) === stream) this.#write(stream, bytes)
  }

  #sendPing(stream: Stream, { name, timeoutOf, next }: PingRequest): void {
    const { self, framing, clock, settings } = this.#context
    if (timeoutOf === 'dial') stream.deadlineAt = clock.now + settings.tcpTimeout
    const source = { sourceAddress: null, sourcePort: 0, sourceNode: self.name }
    const ping = writePing({ seqNo: seqNoOf(stream), node: name, more: next !== undefined, ...source })
    this.#write(stream, writeStream(ping, framing, 'opener'))
  }

  #warnOfOtherProtocol({ ip }: Stream): void {
    const { clock, mismatches } = this.#context
    mismatches.add('protocol', clock.now)
    this.#framingWarnings.onOtherProtocol(ip, clock.now)
  }

  /** Logs rejections that are caused by a wrong label or key. */
  #warnOfUnknownPeer({ ip }: Stream, reason: string): void {
    const { clock, mismatches } = this.#context
    if (reason === 'label') {
      mismatches.add('label', clock.now)
      this.#framingWarnings.onOtherLabel('streams', ip, undefined, clock.now)
    } else if (KEY_REASONS.has(reason)) {
      mismatches.add(reason === 'unencrypted' ? 'plaintext' : 'key', clock.now)
      this.#framingWarnings.onUnreadable('stream', ip, clock.now)
    }
  }

  /** Handles the answer on a stream that this node has dialled. */
  #conclude(stream: Stream, request: Request, step: StreamStep): void {
    if (request.kind === 'ping' && step.kind === 'ack')
      return this.#onAck(stream, request, readAck(step.bytes, step.start, step.end))
    this.#close(stream)
    if (request.kind === 'push-pull' && step.kind === 'push-pull') request.answered(step)
    else {
      if (step.kind === 'refused') this.#warnOfUnknownPeer(stream, step.reason)
      if (step.kind !== 'err') this.#context.counters.add('drop.stream-answer')
      const { error, findings } = describeRefusal(step, this.#likelyRefusal)
      request.failed(error, findings)
    }
  }

  #onAck(stream: Stream, request: PingRequest, ack: Ack | undefined): void {
    const isAnswer = ack?.seqNo === seqNoOf(stream)
    // The deadline can close a stream while a long ack is being decoded.
    if (isAnswer && ack.more && request.next !== undefined && this.#open.has(stream.id)) {
      stream.request = request.next
      this.#continue(stream)
      return this.#startRequest(stream, request.next)
    }
    this.#close(stream)
    if (isAnswer) request.answered()
    else request.failed('answered another ping', {})
  }

  /** The likely cause of an error message from a peer. */
  get #likelyRefusal(): Refusal {
    const { label, encryption } = this.#context.framing
    if (label.length > 0) return 'label'
    return encryption.keyring.size > 0 ? 'key' : 'other'
  }

  #write(stream: Stream, bytes: Uint8Array): void {
    const { counters, framing } = this.#context
    // As in memberlist, the label's header is not counted. Only the side that opens a
    // stream sends one.
    const label = stream.request === undefined || stream.isContinued ? 0 : labelBytes(framing)
    counters.add('memberlist.tcp.sent', bytes.length - label)
    this.#environment.write(stream.id, bytes)
  }

  /**
   * Ends the sending side. The stream stays open until its deadline, since the peer may still read.
   */
  #finish(stream: Stream): void {
    this.#environment.end(stream.id)
    recordEnd(stream, 'ours')
  }
}

/** The sequence number of the ping on a dialled stream. */
function seqNoOf({ id }: Stream): number {
  return -id >>> 0
}

/** Whether messages are compressed or encrypted, which lowers the limit for their length. */
export function isFramed({ framing }: GossipContext): boolean {
  return framing.compression || outgoingEncryption(framing) !== undefined
}

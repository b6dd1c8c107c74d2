/**
 * Protects an actor from a custom transport. Errors that the transport throws are counted and
 * logged. Events that it emits during a call are deferred until after the actor's turn. Malformed
 * events are dropped, and `bind` and `close` time out.
 */
import { isIP } from 'node:net'
import type { PacketEvents, Packets, StreamEvents, Streams, Transport } from '../../src/mail/transport.ts'
import { clearTimeout, setImmediate, setTimeout } from '../../src/system/timers.ts'

const TIMEOUTS_MS = { bind: 10_000, close: 1_000 }
/** Beyond this, packets are dropped and streams are closed. */
const MAX_QUEUED_EVENTS = 65_536

/** Receives each fault of the transport, with the name of the function or event. */
export type ReportFault = (where: string, error: unknown) => void

/**
 * Prevents re-entrancy: no event is delivered during a call to the transport. Shared by all sockets
 * of an actor.
 */
class CallGuard {
  readonly report: ReportFault
  readonly #timeouts: typeof TIMEOUTS_MS
  #calls = 0
  readonly #waiting: (() => void)[] = []

  constructor(report: ReportFault, timeouts: typeof TIMEOUTS_MS) {
    this.report = report
    this.#timeouts = timeouts
  }

  /** Calls the transport. Returns false if it throws. */
  call(where: string, run: () => unknown): boolean {
    this.#calls += 1
    try {
      const result = run()
      // The function should be synchronous, but may be async all the same.
      if (result instanceof Promise) result.catch((error: unknown) => this.report(where, error))
      return true
    } catch (error) {
      this.report(where, error)
      return false
    } finally {
      this.#calls -= 1
    }
  }

  /**
   * Emits an event now, or after the current call. Events stay in order. Returns false if too many
   * are queued.
   */
  emit(event: () => void): boolean {
    if (this.#calls > 0 || this.#waiting.length > 0) return this.defer(event)
    event()
    return true
  }

  defer(event: () => void): boolean {
    if (this.#waiting.length >= MAX_QUEUED_EVENTS) return false
    this.#waiting.push(event)
    if (this.#waiting.length === 1) setImmediate(() => this.#emitWaiting())
    return true
  }

  /**
   * Events that are added meanwhile wait for the next iteration. Otherwise two members that respond
   * to each other synchronously would never yield.
   */
  #emitWaiting(): void {
    const count = this.#waiting.length
    for (let i = 0; i < count; i++) this.#waiting[i]()
    this.#waiting.splice(0, count)
    if (this.#waiting.length > 0) setImmediate(() => this.#emitWaiting())
  }

  /** Rejects if the transport takes too long. */
  async inTime<Value>(where: keyof typeof TIMEOUTS_MS, run: () => Promise<Value>): Promise<Value> {
    const timeouts = this.#timeouts[where]
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<never>((_, reject) => {
      const text = `the transport's ${where} took more than ${timeouts} ms`
      timer = setTimeout(() => reject(new Error(text)), timeouts)
    })
    try {
      return await Promise.race([run(), late])
    } finally {
      clearTimeout(timer)
    }
  }

  async close(run: () => Promise<void>): Promise<void> {
    await this.inTime('close', async () => run()).catch((error: unknown) => this.report('close', error))
  }
}

/** The transport with all checks. */
export function guardTransport(transport: Transport, report: ReportFault, timeouts = TIMEOUTS_MS): Transport {
  const guard = new CallGuard(report, timeouts)
  return {
    packets: (events) => new GuardedPackets(transport, guard, events),
    streams: (events) => new GuardedStreams(transport, guard, events),
  }
}

class GuardedPackets implements Packets {
  readonly #guard: CallGuard
  readonly #events: PacketEvents
  readonly #packets: Packets
  #isClosed = false

  constructor(transport: Transport, guard: CallGuard, events: PacketEvents) {
    this.#guard = guard
    this.#events = events
    this.#packets = transport.packets({
      packet: (bytes, ip, port) => {
        if (!(bytes instanceof Uint8Array) || !isAddress(ip, port))
          return guard.report('packet', MALFORMED_EVENT)
        const isEmitted = guard.emit(() => {
          if (!this.#isClosed) events.packet(bytes, ip, port)
        })
        if (!isEmitted) guard.report('packet', TOO_MANY_EVENTS)
      },
      unsent: (seqNo, error) => {
        if (Number.isInteger(seqNo)) guard.emit(() => this.#onUnsent(seqNo, error))
        else guard.report('unsent', MALFORMED_EVENT)
      },
    })
  }

  bind(ip: string, port: number): Promise<void> {
    return this.#guard.inTime('bind', async () => this.#packets.bind(ip, port))
  }

  send(packet: Uint8Array, ip: string, port: number, seqNo: number): void {
    if (this.#isClosed) return
    if (this.#guard.call('send', () => this.#packets.send(packet, ip, port, seqNo)) || seqNo === 0) return
    this.#guard.defer(() => this.#onUnsent(seqNo, new Error('the transport threw')))
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#guard.close(() => this.#packets.close())
  }

  #onUnsent(seqNo: number, error: Error): void {
    if (!this.#isClosed) this.#events.unsent(seqNo, error)
  }
}

class GuardedStreams implements Streams {
  readonly #guard: CallGuard
  readonly #events: StreamEvents
  readonly #streams: Streams
  /** Streams that are open for the actor. Events of other streams are ignored. */
  readonly #open = new Set<number>()

  constructor(transport: Transport, guard: CallGuard, events: StreamEvents) {
    this.#guard = guard
    this.#events = events
    this.#streams = transport.streams({
      accepted: (stream, ip, port) => {
        const isNew = Number.isSafeInteger(stream) && stream > 0 && !this.#open.has(stream)
        if (!isNew || !isAddress(ip, port)) return guard.report('accepted', MALFORMED_EVENT)
        this.#open.add(stream)
        this.#emit(stream, () => events.accepted(stream, ip, port))
      },
      connected: (stream) => this.#emit(stream, () => events.connected(stream)),
      data: (stream, bytes) => {
        if (bytes instanceof Uint8Array) this.#emit(stream, () => events.data(stream, bytes))
        else guard.report('data', MALFORMED_EVENT)
      },
      closed: (stream, error) => this.#emit(stream, () => events.closed(stream, String(error))),
    })
  }

  listen(ip: string, port: number): Promise<number> {
    return this.#guard.inTime('bind', async () => {
      const bound = await this.#streams.listen(ip, port)
      if (isPort(bound)) return bound
      throw new TypeError(`the transport gave ${String(bound)} as the port that it listens on`)
    })
  }

  dial(stream: number, ip: string, port: number): void {
    this.#open.add(stream)
    if (!this.#guard.call('dial', () => this.#streams.dial(stream, ip, port))) this.#break(stream)
  }

  write(stream: number, bytes: Uint8Array): void {
    if (!this.#guard.call('write', () => this.#streams.write(stream, bytes))) this.#break(stream)
  }

  end(stream: number): void {
    if (!this.#guard.call('end', () => this.#streams.end(stream))) this.#break(stream)
  }

  destroy(stream: number): void {
    this.#open.delete(stream)
    this.#guard.call('destroy', () => this.#streams.destroy(stream))
  }

  close(): Promise<void> {
    this.#open.clear()
    return this.#guard.close(() => this.#streams.close())
  }

  #emit(stream: number, event: () => void): void {
    const isEmitted = this.#guard.emit(() => {
      if (this.#open.has(stream)) event()
    })
    if (isEmitted) return
    this.#guard.report('streams', TOO_MANY_EVENTS)
    this.#break(stream)
  }

  /** Closes a stream that has failed. The actor gets the event after its turn. */
  #break(stream: number): void {
    setImmediate(() => {
      if (this.#open.has(stream)) this.#events.closed(stream, 'the transport failed')
    })
  }
}

const MALFORMED_EVENT = new TypeError('an event with arguments that make no sense')
const TOO_MANY_EVENTS = new Error('more events than can wait')

function isAddress(ip: unknown, port: unknown): boolean {
  return typeof ip === 'string' && isIP(ip) !== 0 && isPort(port)
}

function isPort(port: unknown): boolean {
  return typeof port === 'number' && Number.isInteger(port) && port > 0 && port <= 65_535
}

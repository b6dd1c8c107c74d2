/**
 * Decides when each request to a store is sent, and so limits the connections. The timeout of a
 * request starts when it is sent, so a burst is slow but does not fail.
 *
 * A request needs one of a few slots. While the store responds slowly, a request that only waits for
 * its response passes its slot on. A slow store therefore gets more connections, of which only a few
 * are opening at any time. A fast store needs no more, and a silent one gets no more.
 * Neither does a store whose rate of responses shows that it could not serve them in time.
 */
import { StoreUnavailable } from '../../errors/stores.ts'
import { onAbort } from '../../util/abort-signals.ts'
import { TIMERS } from './clock.ts'
import type { RequestKind } from './lock.ts'
import type { StoreRequest } from './requests.ts'
import { SlowResponses } from './slow-responses.ts'

export interface RequestLimits {
  readonly slots: number
  /** A response is slow after this fraction of its request's timeout. */
  readonly slowTimeoutFraction: number
  /** The requests in flight, with or without a slot. */
  readonly maxRenewals: number
  readonly maxOtherRequests: number
  /** Lower limits for some kinds of the other requests. */
  readonly maxOfKind?: Readonly<Partial<Record<RequestKind, number>>>
  /**
   * A store begins to count as slow only if the slots would need this fraction of a timeout for all
   * pending requests. Default 0.
   */
  readonly minBacklogTimeoutFraction?: number
}

/** Each kind gets this many slots even if the other kinds have taken all. */
const RESERVED_SLOTS = 2
/** No candidate starts while a renewal has waited for this fraction of its timeout. */
const LATE_RENEWAL_TIMEOUT_FRACTION = 1 / 3
/** The store must be able to serve all requests in flight within this fraction of an attempt's timeout. */
const BACKLOG_TIMEOUT_FRACTION = {
  renewal: 3 / 4,
  write: 1 / 2,
  release: 1 / 2,
  other: 1 / 2,
  candidate: 1 / 3,
}

interface Entry {
  readonly kind: RequestKind
  readonly timeoutMs: number
  readonly queuedAt: number
  /** From when its response is slow. Infinite until the request was written to a connection. */
  slowAt: number
}

interface Waiter {
  resolve(): void
  reject(error: unknown): void
}

export class RequestSlots {
  readonly #limits: RequestLimits
  readonly #attemptFraction: number
  readonly #onOverload: () => void
  /** At most a renewal and a write for each `lead()` call, and a few others. */
  readonly #waiting: Record<RequestKind, Map<Entry, Waiter>> = {
    renewal: new Map(),
    take: new Map(),
    candidate: new Map(),
    write: new Map(),
    release: new Map(),
    other: new Map(),
  }
  readonly #inFlight: Record<RequestKind, number> = {
    renewal: 0,
    take: 0,
    candidate: 0,
    write: 0,
    release: 0,
    other: 0,
  }
  readonly #slotHolders = new Set<Entry>()
  readonly #slowResponses = new SlowResponses()
  /** Renewals come in bursts, so a pause between two bursts does not show that there is room. */
  #candidatesResumeAt = Number.NEGATIVE_INFINITY
  #cancelTimer: (() => void) | undefined

  /**
   * `attemptFraction` is the part of its timeout that a request may take at the first server.
   * `onOverload` is called when the store responds, but a request has waited here for its whole timeout.
   */
  constructor(limits: RequestLimits, attemptFraction: number, onOverload: () => void) {
    this.#attemptFraction = attemptFraction
    this.#limits = limits
    this.#onOverload = onOverload
  }

  /**
   * Calls `send` when the request may start. During an outage, it rejects after about the request's
   * timeout instead. `send` calls `onWritten` when a connection has taken the whole request.
   */
  async run<Value>(request: StoreRequest, send: (onWritten: () => void) => Promise<Value>): Promise<Value> {
    const { timeout: timeoutMs, queueing } = request
    const kind = queueing?.kind ?? 'other'
    const entry: Entry = { kind, timeoutMs, queuedAt: TIMERS.now(), slowAt: Number.POSITIVE_INFINITY }
    await this.#waitForSlot(entry, queueing?.signal ?? request.signal)
    try {
      const sentAt = TIMERS.now()
      queueing?.onSent?.()
      const value = await send(() => {
        entry.slowAt = TIMERS.now() + timeoutMs * this.#limits.slowTimeoutFraction
        this.#startWaiting()
      })
      this.#onResponse(entry, TIMERS.now() - sentAt)
      return value
    } catch (error) {
      if (error instanceof StoreUnavailable) this.#rejectOverdue(error)
      throw error
    } finally {
      this.#slotHolders.delete(entry)
      this.#inFlight[kind] -= 1
      this.#startWaiting()
    }
  }

  async #waitForSlot(entry: Entry, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted()
    const started = new Promise<void>((resolve, reject) => {
      this.#waiting[entry.kind].set(entry, { resolve, reject })
    })
    const cancel =
      signal &&
      onAbort(signal, () => {
        this.#dequeue(entry)?.reject(signal.reason)
        // The timer may have been for this request, and would keep the process alive.
        this.#startWaiting()
      })
    this.#startWaiting()
    await started.finally(cancel)
  }

  #dequeue(entry: Entry): Waiter | undefined {
    const queue = this.#waiting[entry.kind]
    const waiter = queue.get(entry)
    queue.delete(entry)
    return waiter
  }

  #startWaiting(): void {
    const now = TIMERS.now()
    const isSlow = this.#slowResponses.peakPerMs(now) > 0
    if (isSlow)
      for (const entry of this.#slotHolders) if (entry.slowAt <= now) this.#slotHolders.delete(entry)
    for (let entry = this.#next(); entry !== undefined; entry = this.#next()) {
      if (isSlow && entry.kind === 'renewal' && hasWaited(entry, LATE_RENEWAL_TIMEOUT_FRACTION))
        this.#candidatesResumeAt = now + entry.timeoutMs
      this.#slotHolders.add(entry)
      this.#inFlight[entry.kind] += 1
      this.#dequeue(entry)?.resolve()
    }
    this.#cancelTimer?.()
    const times = isSlow ? Array.from(this.#slotHolders, ({ slowAt }) => slowAt) : []
    if (this.#waiting.candidate.size > 0 && now < this.#candidatesResumeAt)
      times.push(this.#candidatesResumeAt)
    const freeAt = Math.min(...times)
    if (Number.isFinite(freeAt)) this.#cancelTimer = TIMERS.start(freeAt - now, () => this.#startWaiting())
  }

  #next(): Entry | undefined {
    return this.#firstOfEachKind().find((entry) => this.#mayStart(entry.kind) && this.#canStoreServe(entry))
  }

  /** In the order of precedence. The kinds after the first two share the remaining slots equally. */
  #firstOfEachKind(): Entry[] {
    const rest: RequestKind[] = ['release', 'other', 'write', 'candidate']
    rest.sort((a, b) => this.#inFlight[a] - this.#inFlight[b])
    const kinds: RequestKind[] = ['renewal', 'take', ...rest]
    return kinds.flatMap((kind) => this.#waiting[kind].keys().next().value ?? [])
  }

  #mayStart(kind: RequestKind): boolean {
    const { maxRenewals, maxOtherRequests, maxOfKind } = this.#limits
    const { renewal, take, candidate, write, release, other } = this.#inFlight
    if (kind === 'renewal') return renewal < maxRenewals && this.#hasSlotFor(kind)
    // The `ttl` is running, so it takes the place of the candidate's request that has just ended.
    if (kind === 'take') return take < maxOtherRequests
    if (kind === 'candidate' && this.#areRenewalsLate()) return false
    if (this.#inFlight[kind] >= (maxOfKind?.[kind] ?? maxOtherRequests)) return false
    return take + candidate + write + release + other < maxOtherRequests && this.#hasSlotFor(kind)
  }

  #canStoreServe({ kind, timeoutMs }: Entry): boolean {
    if (kind === 'take' || this.#inFlight[kind] < RESERVED_SLOTS) return true
    const fraction = BACKLOG_TIMEOUT_FRACTION[kind] * this.#attemptFraction
    const servable = this.#slowResponses.peakPerMs(TIMERS.now()) * timeoutMs * fraction
    const { renewal, take, candidate, write, release, other } = this.#inFlight
    // The other kinds make room for renewals, and not the other way round.
    const inFlight = kind === 'renewal' ? renewal : renewal + take + candidate + write + release + other
    return inFlight < Math.max(this.#limits.slots, servable)
  }

  #hasSlotFor(kind: RequestKind): boolean {
    if (this.#slotHolders.size < this.#limits.slots) return true
    return [...this.#slotHolders].filter((entry) => entry.kind === kind).length < RESERVED_SLOTS
  }

  /** Further terms would endanger the present ones. */
  #areRenewalsLate(): boolean {
    if (TIMERS.now() < this.#candidatesResumeAt) return true
    const [first] = this.#waiting.renewal.keys()
    return first !== undefined && hasWaited(first, LATE_RENEWAL_TIMEOUT_FRACTION)
  }

  #onResponse({ slowAt, timeoutMs }: Entry, responseMs: number): void {
    const now = TIMERS.now()
    if (now >= slowAt && (this.#slowResponses.peakPerMs(now) > 0 || this.#hasBacklog(responseMs, timeoutMs)))
      this.#slowResponses.add(now, timeoutMs)
    if (this.#firstOfEachKind().some((entry) => hasWaited(entry))) this.#onOverload()
  }

  #hasBacklog(responseMs: number, timeoutMs: number): boolean {
    const { slots, minBacklogTimeoutFraction = 0 } = this.#limits
    const pending = Object.values(this.#waiting).reduce((sum, { size }) => sum + size, this.#slotHolders.size)
    return (pending / slots) * responseMs >= timeoutMs * minBacklogTimeoutFraction
  }

  #rejectOverdue(error: StoreUnavailable): void {
    for (const queue of Object.values(this.#waiting))
      for (const entry of queue.keys()) if (hasWaited(entry)) this.#dequeue(entry)?.reject(error)
  }
}

function hasWaited({ queuedAt, timeoutMs }: Entry, timeoutFraction = 1): boolean {
  return TIMERS.now() - queuedAt >= timeoutMs * timeoutFraction
}

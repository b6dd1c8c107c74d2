/**
 * Watches the application's main thread. A timer there increments a counter, and the detector looks
 * whether it changes. The threads of the actors keep running when the main thread hangs, so without
 * this the other members would not notice. The option `hostStall` says what happens then.
 *
 *     running ---------------- no heartbeat for `after` ----------------> stalled
 *        ^                                                                   |
 *        '-- heartbeats for half a second, or for `after` if it is shorter --'
 */
import type { TimedPart } from '../actors/actor.ts'
import type { DetectorContext } from './context.ts'
import type { IndirectPings } from './probe/indirect-pings.ts'
import type { Prober } from './probe/prober.ts'

/** Whether the detector runs in a thread beside the main thread, or in the main thread itself. */
export type WatchdogPlacement = 'beside' | 'inside'

export type MainThreadState = 'stalled' | 'recovered'

/**
 * Looks within the time after which a stall is reported, so a report is at most a fifth late. Each
 * look and each heartbeat wakes a thread. With 20 looks the heartbeats alone took a third of the
 * processor time of an idle member.
 */
const CHECKS_PER_STALL = 5
const MIN_CHECK_INTERVAL_MS = 10
const MAX_CHECK_INTERVAL_MS = 1_000
/**
 * A look is taken early if the thread is awake anyway, and so much of the time between two looks
 * has passed. Otherwise it would be woken for it soon.
 */
const EARLY_CHECK_FRACTION = 0.1
/** A main thread has recovered when its heartbeats have come for so long. */
const RECOVERY_MS = 500

/**
 * Milliseconds between two looks at the counter, for stalls of this length. Heartbeats
 * come twice as often.
 */
export function heartbeatInterval(after: number): number {
  return Math.min(
    MAX_CHECK_INTERVAL_MS,
    Math.max(MIN_CHECK_INTERVAL_MS, Math.floor(after / CHECKS_PER_STALL)),
  )
}

/**
 * Finds stalls in the numbers of heartbeats.
 *
 * A look that comes late shows that the whole process was stopped, or that the machine had no time
 * for either thread. That time does not count. Where the detector runs in the main thread, a late
 * look is the stall itself, which is noticed when it is over.
 */
export class MainThreadWatchdog {
  readonly #after: number
  readonly #interval: number
  readonly #placement: WatchdogPlacement
  #checkAt = Number.POSITIVE_INFINITY
  #checkedAt = 0
  #heartbeats = 0
  /** When the counter was last seen to have changed. */
  #changedAt = 0
  #stalledAt: number | undefined
  /** Since when a stalled main thread has heartbeats again. */
  #steadySince: number | undefined

  /** `after`: milliseconds without a heartbeat until the main thread counts as stalled. */
  constructor({ after }: { after: number }, placement: WatchdogPlacement) {
    this.#after = after
    this.#interval = heartbeatInterval(after)
    this.#placement = placement
  }

  get isStalled(): boolean {
    return this.#stalledAt !== undefined
  }

  get wakeAt(): number {
    return this.#checkAt
  }

  begin(now: number, heartbeats: number): void {
    this.#heartbeats = heartbeats
    this.#changedAt = now
    this.#checkedAt = now
    this.#checkAt = now + this.#interval
  }

  /** How long the main thread has been stalled, or was stalled before it recovered. */
  stalledFor(now: number): number {
    return (this.#steadySince ?? now) - (this.#stalledAt ?? now)
  }

  /**
   * Looks at the counter if it is time for that, and returns what has changed. To be called at each
   * turn. After `recovered`, `reset` must be called.
   */
  check(now: number, heartbeats: number): MainThreadState | undefined {
    if (now < this.#checkAt && now < this.#checkedAt + EARLY_CHECK_FRACTION * this.#interval) return undefined
    const late = Math.max(0, now - this.#checkAt)
    const sinceLastCheck = now - this.#checkedAt
    this.#checkedAt = now
    // The looks come more often during a stall, to notice its end sooner.
    this.#checkAt = now + (this.isStalled ? this.#interval / 4 : this.#interval)
    if (this.#placement === 'inside' && late >= this.#after && !this.isStalled)
      return this.#stall(now - late, now)
    if (late > this.#interval) this.#changedAt += sinceLastCheck
    if (heartbeats === this.#heartbeats) return this.#onSilence(now)
    this.#heartbeats = heartbeats
    return this.#onHeartbeat(now)
  }

  /** To be called after `recovered`. The next stall is a new one. */
  reset(): void {
    this.#stalledAt = undefined
    this.#steadySince = undefined
  }

  #onSilence(now: number): MainThreadState | undefined {
    const silentFor = now - this.#changedAt
    if (this.isStalled && silentFor > this.#after / 2) this.#steadySince = undefined
    if (this.isStalled) return undefined
    const stallsAt = this.#changedAt + this.#after
    if (now >= stallsAt) return this.#stall(this.#changedAt, now)
    // An early look moves the later ones, which must not delay the report.
    this.#checkAt = Math.min(this.#checkAt, stallsAt)
    return undefined
  }

  #onHeartbeat(now: number): MainThreadState | undefined {
    this.#changedAt = now
    if (!this.isStalled) return undefined
    this.#steadySince ??= now
    return now - this.#steadySince >= Math.min(RECOVERY_MS, this.#after) ? 'recovered' : undefined
  }

  #stall(since: number, now: number): 'stalled' {
    this.#stalledAt = since
    this.#steadySince = undefined
    this.#changedAt = now
    return 'stalled'
  }
}

/**
 * Acts on a stall: reports it to the application and to gossip. With the action `fail` the detector
 * also falls silent until the main thread has recovered. It sends no acks, no pings for others and
 * no probes. Gossip does the same for its streams and refutations.
 */
export class MainThreadPolicy implements TimedPart {
  readonly #context: DetectorContext
  readonly #prober: Prober
  readonly #indirectPings: IndirectPings
  /** Undefined if the option switches it off. */
  readonly #watchdog: MainThreadWatchdog | undefined
  /** Whether this node must look dead. */
  #isMuted = false

  constructor(context: DetectorContext, prober: Prober, indirectPings: IndirectPings) {
    const { hostStall, threads } = context.settings
    this.#context = context
    this.#prober = prober
    this.#indirectPings = indirectPings
    if (hostStall.after > 0)
      this.#watchdog = new MainThreadWatchdog(hostStall, threads === 'none' ? 'inside' : 'beside')
  }

  get isMuted(): boolean {
    return this.#isMuted
  }

  get isStalled(): boolean {
    return this.#watchdog?.isStalled ?? false
  }

  get wakeAt(): number {
    return this.#watchdog?.wakeAt ?? Number.POSITIVE_INFINITY
  }

  begin(): void {
    const { clock, environment } = this.#context
    this.#watchdog?.begin(clock.now, environment.mainThread.heartbeats())
  }

  wake(): void {
    const { environment, clock, settings } = this.#context
    const { mainThread, gossip } = environment
    const watchdog = this.#watchdog
    const state = watchdog?.check(clock.now, mainThread.heartbeats())
    if (watchdog === undefined || state === undefined) return
    const stalledFor = Math.round(watchdog.stalledFor(clock.now))
    if (state === 'stalled') this.#onStall(stalledFor)
    else {
      watchdog.reset()
      this.#onRecovery(stalledFor)
    }
    mainThread.changed(state, stalledFor)
    if (settings.hostStall.action !== 'report') gossip.send({ type: 'main-thread', state })
  }

  #onStall(stalledFor: number): void {
    const { counters, environment, settings } = this.#context
    const { action } = settings.hostStall
    counters.add('host.stalls')
    environment.log('warn', `the main thread has not turned for ${stalledFor} ms; what follows: ${action}`)
    if (action !== 'fail') return
    this.#isMuted = true
    this.#prober.pause()
    this.#indirectPings.abandon()
  }

  #onRecovery(stalledFor: number): void {
    const { counters, environment } = this.#context
    counters.observe('host.stalled-ms', stalledFor)
    environment.log('info', `the main thread turns again, after ${stalledFor} ms`)
    if (!this.#isMuted) return
    this.#isMuted = false
    this.#prober.resume()
  }
}

/**
 * Detects stalls of the application's main thread. A timer there increments a counter, and the
 * detector checks that it changes. The actors' threads keep running when the main thread hangs, so
 * other members would not notice otherwise. The option `hostStall` selects the reaction.
 *
 *     running ---------------- no heartbeat for `after` ----------------> stalled
 *        ^                                                                   |
 *        '-- heartbeats for half a second, or for `after` if it is shorter --'
 */
import type { TimedComponent } from '../mail/actor.ts'
import type { DetectorContext } from './context.ts'
import type { IndirectPings } from './probe/indirect-pings.ts'
import type { Prober } from './probe/prober.ts'

/** Whether the detector runs in a worker thread or in the main thread itself. */
export type WatchdogPlacement = 'beside' | 'inside'

export type MainThreadState = 'stalled' | 'recovered'

/**
 * Samples per stall threshold, so a report is at most 20% late. Each sample and each heartbeat wakes
 * a thread: with 20 samples, heartbeats alone took a third of an idle member's CPU time.
 */
const SAMPLES_PER_STALL = 5
const MIN_SAMPLE_INTERVAL_MS = 10
const MAX_SAMPLE_INTERVAL_MS = 1_000
/**
 * If the thread is awake anyway and this fraction of the interval has passed, the sample is taken
 * early, which saves a wake-up.
 */
const EARLY_SAMPLE_FRACTION = 0.1
/** The main thread has recovered after this long with steady heartbeats. */
const RECOVERY_MS = 500

/** The sample interval in milliseconds for a stall threshold. Heartbeats come twice as often. */
export function heartbeatInterval(after: number): number {
  return Math.min(
    MAX_SAMPLE_INTERVAL_MS,
    Math.max(MIN_SAMPLE_INTERVAL_MS, Math.floor(after / SAMPLES_PER_STALL)),
  )
}

/**
 * Detects stalls from the heartbeat counter.
 *
 * A late sample means that the whole process was suspended, or that the machine starved both
 * threads, so that time does not count. If the detector runs in the main thread, a late sample is
 * itself the stall, which is reported once it is over.
 */
export class MainThreadWatchdog {
  readonly #after: number
  readonly #interval: number
  readonly #placement: WatchdogPlacement
  #sampleAt = Number.POSITIVE_INFINITY
  #sampledAt = 0
  #heartbeats = 0
  /** When the counter was last seen to have changed. */
  #changedAt = 0
  #stalledAt: number | undefined
  /** When the heartbeats of a stalled main thread resumed. */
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
    return this.#sampleAt
  }

  begin(now: number, heartbeats: number): void {
    this.#heartbeats = heartbeats
    this.#changedAt = now
    this.#sampledAt = now
    this.#sampleAt = now + this.#interval
  }

  /** How long the main thread has been stalled, or was stalled before it recovered. */
  stalledFor(now: number): number {
    return (this.#steadySince ?? now) - (this.#stalledAt ?? now)
  }

  /**
   * Samples the counter if that is due, and returns any state change. Call it in every turn, and
   * call `reset` after `recovered`.
   */
  sample(now: number, heartbeats: number): MainThreadState | undefined {
    if (now < this.#sampleAt && now < this.#sampledAt + EARLY_SAMPLE_FRACTION * this.#interval)
      return undefined
    const late = Math.max(0, now - this.#sampleAt)
    const sinceLastSample = now - this.#sampledAt
    this.#sampledAt = now
    // Sample more often during a stall, to detect its end sooner.
    this.#sampleAt = now + (this.isStalled ? this.#interval / 4 : this.#interval)
    if (this.#placement === 'inside' && late >= this.#after && !this.isStalled)
      return this.#stall(now - late, now)
    if (late > this.#interval) this.#changedAt += sinceLastSample
    if (heartbeats === this.#heartbeats) return this.#onSilence(now)
    this.#heartbeats = heartbeats
    return this.#onHeartbeat(now)
  }

  /** Call this after `recovered`, so that the next stall counts as a new one. */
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
    // An early sample shifts the later ones, which must not delay the report.
    this.#sampleAt = Math.min(this.#sampleAt, stallsAt)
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
 * Reports a stall to the application and to gossip. With the action `fail`, the detector also goes
 * silent until the main thread recovers: it sends no acks, indirect pings or probes. Gossip does
 * the same for its streams and refutations.
 */
export class MainThreadPolicy implements TimedComponent {
  readonly #context: DetectorContext
  readonly #prober: Prober
  readonly #indirectPings: IndirectPings
  /** Undefined if stall detection is disabled. */
  readonly #watchdog: MainThreadWatchdog | undefined
  /** Whether this node must appear dead. */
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
    const state = watchdog?.sample(clock.now, mainThread.heartbeats())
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
    environment.log('warn', `the event loop has been blocked for ${stalledFor} ms; action: ${action}`)
    if (action !== 'fail') return
    this.#isMuted = true
    this.#prober.pause()
    this.#indirectPings.abandon()
  }

  #onRecovery(stalledFor: number): void {
    const { counters, environment } = this.#context
    counters.observe('host.stalled-ms', stalledFor)
    environment.log('info', `the event loop has resumed after ${stalledFor} ms`)
    if (!this.#isMuted) return
    this.#isMuted = false
    this.#prober.resume()
  }
}

/**
 * The alarms of the keys that have a slot in this process. One that is due stays so until it has run, and the
 * table rings it at the first step at which its object serves. Stored keys without a slot are opened by
 * `alarm-poll.ts`.
 *
 * The times are those of `Date.now()`, as the application sees it.
 */
import type { Clock } from '../../../cluster/messaging/object-hooks.ts'
import type { RunInContext } from '../../../util/async-context.ts'
import { backoffDelay, withJitter } from '../../../util/backoff.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { type Deferred, deferred } from '../../../util/deferred.ts'
import { messageOf } from '../../../util/error-text.ts'
import type { Activation, ObjectSlot } from '../../activation/activation.ts'
import type { TrackedState } from '../../activation/tracked-state.ts'
import type { Reports } from '../../reports.ts'
import type { Settings } from '../../settings.ts'
import { AlarmContext } from '../received-calls.ts'
import { AlarmHeap } from './alarm-heap.ts'
import { AlarmWindow } from './alarm-window.ts'

/** An alarm counts as late after this time. */
export const LATE_MS = 5_000
/** Later alarms have no timer. The holder's tick finds them, also after a step of the wall clock. */
const MAX_TIMER_MS = 2_000
const MAX_ALARMS_PER_TURN = 1_024
/** With jitter, the first retry comes after 1 to 2 s. */
const RETRY_MS = { min: 2_000, max: 600_000 } as const
/** The oldest is forgotten, and its backoff begins anew. */
const MAX_FAILING_KEYS = 100_000
const NEVER_ABORTED = new AbortController().signal

export interface AlarmsContext {
  readonly settings: Settings
  readonly reports: Reports
  readonly clock: Clock
  readonly inContext: RunInContext
  readonly self: string
  /** Takes the step that is due for a slot. */
  step(slot: ObjectSlot): void
  alarmOf(key: string): number | undefined
}

interface Failure {
  readonly count: number
  readonly retryAt: number
  readonly problem: string
}

export class Alarms {
  /** By key, since a failure can close the object. */
  readonly failures = new BoundedMap<string, Failure>(MAX_FAILING_KEYS)
  readonly #context: AlarmsContext
  readonly #heap = new AlarmHeap<ObjectSlot>()
  readonly #window = new AlarmWindow()
  /** With their numbers in the window. Those that wait for a place in it stay in the heap. */
  readonly #due = new Map<ObjectSlot, number>()
  readonly #ringing = new Set<ObjectSlot>()
  #caughtUp: Deferred<void> | undefined
  #timer: { readonly time: number; readonly cancel: () => void } | undefined
  /** Whether due alarms had to stay in the heap when the last ones began. */
  #isBehind = false
  #isStopped = false

  constructor(context: AlarmsContext) {
    this.#context = context
  }

  /** The time of the next alarm that has yet to begin. */
  get nextTime(): number {
    return this.#heap.earliest?.alarm ?? Number.POSITIVE_INFINITY
  }

  /** The keys whose alarms are late, or have failed and wait for their retry. */
  overdue(): string[] {
    const lateAt = Date.now() - LATE_MS
    const late = [...this.#due.keys(), ...this.#heap.before(lateAt)]
      .filter(({ alarm = lateAt }) => alarm < lateAt)
      .map(({ key }) => key)
    return [...new Set([...this.failures.keys(), ...late])]
  }

  /** Without `alarm`, a time is only passed on, since a newer version of the application may have set it. */
  set(slot: ObjectSlot, time: number | undefined): void {
    if (time === slot.alarm) return
    slot.alarm = time
    this.#window.end(this.#due.get(slot) ?? 0)
    this.#due.delete(slot)
    if (time === undefined || this.#context.settings.alarm === undefined) this.#heap.remove(slot)
    else this.#heap.place(slot)
    this.#arm()
  }

  isDue(slot: ObjectSlot): boolean {
    return slot.alarm !== undefined && this.#due.has(slot) && !this.#ringing.has(slot)
  }

  /** The alarm takes its turn among the calls. */
  ring(activation: Activation): void {
    this.#ringing.add(activation.slot)
    // The alarm joins the queue, and so runs neither inside a step nor in the context of another call.
    activation.calls.hold()
    void this.#context.inContext(() => this.#ring(activation))
  }

  /** A call must not overtake an alarm that only waits for the window, as a bid would the end of its auction. */
  ringBeforeCall(activation: Activation): void {
    const { slot } = activation
    const mayWait = slot.heapIndex >= 0 && (this.#isBehind || !this.#window.hasRoom)
    if (!mayWait || Number(slot.alarm) > Date.now() || this.#ringing.has(slot)) return
    this.#heap.remove(slot)
    this.#due.set(slot, 0)
    this.ring(activation)
  }

  /** For a drain without a storage. The alarms that wait could otherwise end with this process. */
  liftWindow(): void {
    const late = this.#heap.before(Date.now() + 1)
    this.#window.lift()
    for (const slot of late) {
      if (slot.heapIndex >= 0) this.#begin(slot)
      // A kept state opens too late for the step that rings it.
      if (slot.activation?.state.name === 'opening' && this.isDue(slot)) this.ring(slot.activation)
    }
    this.#arm()
  }

  /** Resolves when all alarms that are due have begun. */
  whenCaughtUp(): Promise<void> | undefined {
    if (this.nextTime > Date.now()) return undefined
    this.#caughtUp ??= deferred()
    return this.#caughtUp.promise
  }

  /** Whether an earlier failure still delays this key. */
  isDelayed(key: string, until: number): boolean {
    return (this.failures.get(key)?.retryAt ?? 0) > until
  }

  /** Returns the time of the next attempt. */
  onFailed(key: string, problem: string): number {
    const count = (this.failures.get(key)?.count ?? 0) + 1
    const delay = withJitter(backoffDelay(count - 1, RETRY_MS.min, RETRY_MS.max), Math.random())
    const retryAt = Date.now() + Math.round(delay)
    this.failures.set(key, { count, retryAt, problem })
    return retryAt
  }

  /** The object of a due alarm has not opened. */
  onOpenFailed(slot: ObjectSlot): void {
    if (this.#due.has(slot)) this.set(slot, this.onFailed(slot.key, 'its object does not open'))
  }

  tick(): void {
    const now = Date.now()
    for (const [key, { retryAt }] of this.failures) {
      const isDue = (this.#context.alarmOf(key) ?? Number.POSITIVE_INFINITY) <= now
      // Such an alarm has moved to another process, or a call has ended its reason.
      if (retryAt < now - LATE_MS && !isDue) this.failures.delete(key)
    }
    this.#window.tick()
    this.#fire()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #arm(): void {
    const time = this.#heap.earliest?.alarm
    if (time === undefined || this.#isStopped || time >= (this.#timer?.time ?? Number.POSITIVE_INFINITY))
      return
    const delay = time - Date.now()
    if (delay > MAX_TIMER_MS || !this.#window.hasRoom) return
    this.#timer?.cancel()
    this.#timer = { time, cancel: this.#context.clock.idleTimer(Math.max(0, delay), () => this.#fire()) }
  }

  #fire(): void {
    const now = Date.now()
    this.#timer?.cancel()
    this.#timer = undefined
    for (let count = 0; count < MAX_ALARMS_PER_TURN && this.#window.hasRoom; count++) {
      const slot = this.#heap.earliest
      if (slot === undefined || Number(slot.alarm) > now) break
      this.#begin(slot)
    }
    this.#arm()
    this.#isBehind = this.nextTime <= now
    if (this.#isBehind) return
    this.#caughtUp?.resolve()
    this.#caughtUp = undefined
  }

  #begin(slot: ObjectSlot): void {
    this.#heap.remove(slot)
    this.#due.set(slot, this.#window.begin())
    this.#context.step(slot)
  }

  async #ring(activation: Activation): Promise<void> {
    const { slot, calls, changes } = activation
    const { self: caller } = this.#context
    const run = () => changes.tracked && this.#run(activation, changes.tracked)
    try {
      await calls.add({ key: slot.key, type: 'alarm', caller, signal: NEVER_ABORTED, run })
    } catch {
      // `#run` has reported a failure of the alarm. After any other, the alarm is still in the state.
    }
    this.#ringing.delete(slot)
    // Its next time can be the same, so it returns to the heap in any case.
    const time = slot.activation === activation && activation.isServing ? changes.tracked?.alarm : slot.alarm
    this.set(slot, undefined)
    this.set(slot, time)
  }

  async #run(activation: Activation, state: TrackedState): Promise<void> {
    const { settings, reports } = this.#context
    const { slot, changes, gate } = activation
    const isDue = (): boolean => state.alarm !== undefined && state.alarm <= Date.now()
    // An alarm acts only on a state that is stored, so it can safely tell others of that state.
    await state.confirm()
    if (gate.isBroken || !isDue()) return
    try {
      // An operator, or a version of the application without this alarm, may have ended its reason.
      if (state.wantsAlarm(changes.value)) {
        reports.countAlarm(Number(state.alarm) < Date.now() - LATE_MS)
        await settings.alarm?.call(new AlarmContext(activation), changes.value)
      }
      if (gate.isBroken) return
      if (!state.acceptAfterAlarm(changes.source) && isDue())
        throw new Error('it has changed nothing, so alarmAt still returns a past time')
      this.#afterStored(slot.key, state.flush())
    } catch (error) {
      reports.onFailed('alarm', slot.key, error, 'It runs again later')
      if (!gate.isBroken) {
        state.retryAlarmAt(this.onFailed(slot.key, messageOf(error)))
        this.set(slot, state.alarm)
      }
      throw error
    }
  }

  /** An alarm whose result is not stored is still due in its row, and would run again at each poll. */
  #afterStored(key: string, stored: Promise<void> | undefined): void {
    const onStored = (): void => void this.failures.delete(key)
    if (stored === undefined) onStored()
    else stored.then(onStored, (error) => this.onFailed(key, messageOf(error)))
  }
}

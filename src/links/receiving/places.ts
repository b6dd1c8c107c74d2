/**
 * A worker's free places for the jobs of `requestAny()`. `sending/job-queue.ts` describes the protocol.
 *
 * Callers with waiting jobs get the free places round-robin. A place is held for its caller until the next
 * `want` frame, which follows the jobs, so a faster caller cannot take it.
 */
import { FRAME, TICK_INTERVAL_MS } from '../frames/protocol.ts'
import type { Caller } from './call.ts'

/** Without `concurrency`, this also limits the jobs that wait for the event loop, where no other worker gets them. */
const MAX_PLACES_AT_ONCE = 64
/** A caller that does not respond loses its places after 0.5 to 1 s, plus a round trip. */
const HOLD_TICKS = 2

export interface Capacity {
  isSubscribed(topic: string): boolean
  /** How many more calls the `concurrency` of the topic's handler allows. */
  roomOf(topic: string): number
  /** How many more calls of this caller can run, by the limits for one sender. */
  roomFor(caller: Caller, topic: string): number
  /** The `CALLER_LIMIT` that leaves this caller no room, if any. */
  limitOf(caller: Caller, topic: string): number | undefined
}

class TopicPlaces {
  /** In round-robin order. */
  readonly waiting = new Set<Caller>()
  readonly holds = new Map<Caller, { places: number; ticksLeft: number }>()
  heldPlaces = 0
  /** Accepted jobs that wait for the event loop, or behind ordinary requests. */
  queuedJobs = 0

  release(caller: Caller): void {
    this.heldPlaces -= this.holds.get(caller)?.places ?? 0
    this.holds.delete(caller)
  }
}

export class Places {
  readonly #capacity: Capacity
  /** Only topics that this process subscribes to, or did at the last tick. */
  readonly #topics = new Map<string, TopicPlaces>()
  /** The topics that have free places, and a waiting caller that is at its own limit. */
  readonly #limited = new Set<string>()

  constructor(capacity: Capacity) {
    this.#capacity = capacity
  }

  /** Returns whether a job that has arrived gets a place. */
  take(caller: Caller, topic: string): boolean {
    if (this.#capacity.roomFor(caller, topic) <= 0) return false
    const state = this.#topics.get(topic)
    const hold = state?.holds.get(caller)
    if (state === undefined || !hold?.places) return this.#countFree(topic, state) > 0
    hold.places -= 1
    state.heldPlaces -= 1
    return true
  }

  countQueued(topic: string, change: 1 | -1): void {
    this.#open(topic).queuedJobs += change
  }

  onWant(caller: Caller, topic: string, isWaiting: boolean): void {
    if (isWaiting && !this.#capacity.isSubscribed(topic)) return caller.send(FRAME.places, 0, topic)
    const state = isWaiting ? this.#open(topic) : this.#topics.get(topic)
    state?.release(caller)
    if (isWaiting) state?.waiting.add(caller)
    else state?.waiting.delete(caller)
    this.grant(topic)
    if (isWaiting) this.#reportLimit(caller, topic)
  }

  onClosed(caller: Caller): void {
    for (const topic of this.#topics.keys()) this.onWant(caller, topic, false)
  }

  onResponsesSent(): void {
    if (this.#limited.size > 0) for (const topic of [...this.#limited]) this.grant(topic)
  }

  /** Call this whenever a place may have become free. */
  grant(topic: string): void {
    const state = this.#topics.size === 0 ? undefined : this.#topics.get(topic)
    if (state === undefined) return
    this.#limited.delete(topic)
    for (const caller of state.waiting) {
      const share = Math.ceil(this.#countFree(topic, state) / state.waiting.size)
      if (share <= 0) return
      const places = Math.min(share, this.#capacity.roomFor(caller, topic))
      if (places <= 0) {
        this.#limited.add(topic)
        continue
      }
      state.waiting.delete(caller)
      state.holds.set(caller, { places, ticksLeft: HOLD_TICKS + Math.round(caller.rttMs / TICK_INTERVAL_MS) })
      state.heldPlaces += places
      caller.send(FRAME.places, places, topic)
    }
  }

  tick(): void {
    for (const [topic, state] of this.#topics) {
      for (const [caller, hold] of state.holds)
        if (!caller.isReceivingLarge && --hold.ticksLeft <= 0) state.release(caller)
      this.grant(topic)
      for (const caller of state.waiting) this.#reportLimit(caller, topic)
      if (state.waiting.size + state.holds.size + state.queuedJobs === 0) this.#topics.delete(topic)
      if (this.#capacity.isSubscribed(topic)) continue
      for (const caller of state.waiting) caller.send(FRAME.places, 0, topic)
      state.waiting.clear()
    }
  }

  /** The caller's error would otherwise advise a higher `concurrency`. */
  #reportLimit(caller: Caller, topic: string): void {
    const limit = this.#limited.has(topic) ? this.#capacity.limitOf(caller, topic) : undefined
    if (limit !== undefined) caller.send(FRAME.limited, limit, topic)
  }

  /** Ordinary requests that wait do not count, since a steady supply of them would then starve the jobs. */
  #countFree(topic: string, state: TopicPlaces | undefined): number {
    const room = this.#capacity.roomOf(topic) - (state?.heldPlaces ?? 0)
    return Math.min(MAX_PLACES_AT_ONCE, room) - (state?.queuedJobs ?? 0)
  }

  #open(topic: string): TopicPlaces {
    const state = this.#topics.get(topic) ?? new TopicPlaces()
    this.#topics.set(topic, state)
    return state
  }
}

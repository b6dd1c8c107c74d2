/**
 * `cluster.probe()`: the application has failed to reach a member, and asks whether it lives. The
 * member is checked at once. Calls for one member share a check, and what it finds is known to all
 * as after any other check.
 */
import type { TimedPart } from '../../actors/actor.ts'
import type { MemberLife } from '../../actors/commands.ts'
import { UnknownMember } from '../../errors/errors.ts'
import type { GossipContext } from '../context.ts'
import { isActive, NODE_STATE } from '../table/protocol-rules.ts'
import type { EarlyDeaths } from './early-deaths.ts'
import { UNWATCHED_REFUSAL_MS } from './verdict.ts'

/** The time until the answer is `unknown`. */
const TIMEOUT_MS = 2_000
/** A suspect whose port refuses is about to be declared dead, so its calls wait longer. */
const REFUSED_TIMEOUT_MS = UNWATCHED_REFUSAL_MS + 500
/**
 * Members that are probed at the same time, and calls that wait for one of them. Further calls
 * get `unknown` at once.
 */
const MAX_MEMBERS = 64
const MAX_CALLS = 1_024

interface Asked {
  readonly instance: number
  readonly startedAt: number
  timeoutMs: number
  /** Numbers of the commands. */
  readonly calls: number[]
}

export class AskedProbes implements TimedPart {
  readonly #context: GossipContext
  readonly #earlyDeaths: EarlyDeaths
  /** By row. */
  readonly #asked = new Map<number, Asked>()

  constructor(context: GossipContext, earlyDeaths: EarlyDeaths) {
    this.#context = context
    this.#earlyDeaths = earlyDeaths
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { startedAt, timeoutMs } of this.#asked.values()) next = Math.min(next, startedAt + timeoutMs)
    return next
  }

  /** The command `probe`. */
  start(id: number, name: string): void {
    const { members, self, outbox, clock } = this.#context
    const bytes = new TextEncoder().encode(name)
    const row = members.find(bytes, 0, bytes.length)
    if (row < 0) return outbox.replyError(id, new UnknownMember(name))
    if (row === self.row) return this.#reply([id], 'alive')
    if (!isActive(members.state[row])) return this.#reply([id], 'failed')
    const asked = this.#asked.get(row)
    if (asked !== undefined) {
      if (asked.calls.length < MAX_CALLS) asked.calls.push(id)
      else this.#reply([id], 'unknown')
      return
    }
    if (this.#asked.size >= MAX_MEMBERS) return this.#reply([id], 'unknown')
    const instance = members.instance.get(row)
    this.#asked.set(row, { instance, startedAt: clock.now, timeoutMs: TIMEOUT_MS, calls: [id] })
    this.#earlyDeaths.ask(row)
  }

  /** The member has answered a check. */
  onAlive(row: number): void {
    this.#end(row, 'alive')
  }

  /** Answers the calls for members that are gone by now. To be called at the end of every turn. */
  check(): void {
    if (this.#asked.size === 0) return
    const { members } = this.#context
    for (const [row, { instance }] of this.#asked) {
      const isSame = members.isUsed(row) && members.instance.get(row) === instance
      if (!isSame || members.state[row] >= NODE_STATE.dead) this.#end(row, 'failed')
    }
  }

  wake(): void {
    for (const [row, asked] of this.#asked) {
      if (this.#earlyDeaths.isRefusing(row)) asked.timeoutMs = REFUSED_TIMEOUT_MS
      if (this.#context.clock.now >= asked.startedAt + asked.timeoutMs) this.#end(row, 'unknown')
    }
  }

  #end(row: number, life: MemberLife): void {
    const asked = this.#asked.get(row)
    this.#asked.delete(row)
    if (asked !== undefined) this.#reply(asked.calls, life)
  }

  #reply(calls: readonly number[], life: MemberLife): void {
    for (const id of calls) this.#context.outbox.reply<'probe'>(id, life)
  }
}

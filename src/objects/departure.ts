/** Takes a holder through the stages of a drain, which `decisions.ts` describes, and counts what is lost. */
import type { Departure } from '../cluster/object-kinds.ts'
import { STAGES, type Stage } from './decisions.ts'
import type { Holder } from './holder.ts'
import type { Reports } from './reports.ts'
import { NO_STATE } from './states.ts'

/** When each stage begins, as a share of the deadline. */
const STAGE_STARTS = { hurried: 1 / 4, overdue: 3 / 4 } as const

export class HolderDeparture implements Departure {
  readonly #name: string
  readonly #holder: Holder
  readonly #reports: Reports
  readonly #timers: ReturnType<typeof setTimeout>[] = []
  #isFinished = false
  #problem: string | undefined

  constructor(name: string, holder: Holder, reports: Reports) {
    this.#name = name
    this.#holder = holder
    this.#reports = reports
  }

  get isComplete(): boolean {
    const { table, handOver, situation } = this.#holder
    const { entries } = table
    const { agreement, stage } = situation
    if (this.#isFinished) return true
    if (entries.objectCount + handOver.size > 0 || table.hasDueSteps) return false
    if (stage === 'overdue') return entries.kept.size === 0 || !agreement.view.hasReady
    return entries.size === 0 || (!agreement.view.hasReady && !agreement.isFenced)
  }

  begin(deadlineMs: number): void {
    this.#timers.push(
      setTimeout(() => this.#enter('hurried'), STAGE_STARTS.hurried * deadlineMs),
      setTimeout(() => this.#onOverdue(), STAGE_STARTS.overdue * deadlineMs),
    )
    this.#enter('moving')
    this.#holder.showReadiness()
  }

  end(): void {
    const { situation, table } = this.#holder
    if (situation.isEnding) return
    situation.isEnding = true
    for (const entry of table.entries.values()) entry.hasFailed = false
    table.review()
  }

  finish(): string | undefined {
    if (!this.#isFinished) this.#problem = this.#finish()
    return this.#problem
  }

  #finish(): string | undefined {
    const { table, situation } = this.#holder
    const { objectCount } = table.entries
    const states = table.entries.kept.size + table.lostStates
    // A state whose object has not opened again has had no `close` that would save it.
    const active = [...table.entries.values()].filter(({ object, isActive }) => !object && isActive).length
    const unsaved = objectCount + (situation.agreement.view.hasReady ? states : active)
    this.#stop()
    if (unsaved > 0)
      return `${unsaved} object(s) of the kind ${JSON.stringify(this.#name)} were not saved or moved`
    const text = `${states} kept state(s) end with this process, since no other holder is ready`
    if (states > 0) this.#reports.warn('lost', '', text)
    return undefined
  }

  onShutdown(): void {
    const { entries } = this.#holder.table
    const text = `the shutdown discards ${entries.objectCount} open object(s) and ${entries.kept.size} kept state(s). Call drain() first to close and move them`
    if (!this.#isFinished && entries.objectCount + entries.kept.size > 0) this.#reports.warn('lost', '', text)
    this.#stop()
    for (const { object } of entries.values()) object?.abort()
  }

  #stop(): void {
    this.#isFinished = true
    for (const timer of this.#timers) clearTimeout(timer)
    this.#holder.stop()
  }

  /** A `leave()` during a drain begins the stages again, with a deadline of its own. */
  #enter(stage: Stage): void {
    const { situation, table } = this.#holder
    if (STAGES.indexOf(stage) > STAGES.indexOf(situation.stage)) situation.stage = stage
    table.review()
  }

  #onOverdue(): void {
    const { table, situation } = this.#holder
    const { agreement, self } = situation
    // The member has left while this thread was blocked, so others own all keys by now.
    if (!agreement.view.holders.has(self)) table.drop([...table.entries.keys()])
    for (const entry of [...table.entries.values()]) {
      const { object, phase, state, owner } = entry
      if (object === undefined) continue
      object.isOverdue = true
      const canMove = agreement.view.hasReady && agreement.invitationOf(owner) !== undefined
      if (phase === 'opening' && state !== NO_STATE && canMove) table.abandonOpening(entry, object)
    }
    this.#enter('overdue')
    this.end()
  }
}

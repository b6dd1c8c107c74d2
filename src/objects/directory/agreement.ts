/**
 * The rule that keeps a key from being open twice. This is a pure state machine: it takes views, messages
 * and the time, and acts through its ports.
 *
 * The owner of a key decides whether the key may open, so it must know who holds it. Each process is both
 * an owner and a holder. As an owner, it runs a round for each view:
 *
 *     owner                                       each other holder
 *
 *     asking    --- question: my view --->        waits until that view is its own, and it is settled
 *               <-- answer: your keys that I hold
 *     dropping  --- drop: copies that lost --->   closes them as duplicates
 *               <-- dropped
 *     agreed    --- invite --->                   closes the owner's objects at their free moments
 *               <-- batch: their states           (`hand-over.ts`)
 *
 *     A new round begins at a new view, at a second answer of a holder, and after a pause of this process.
 *
 * Two processes that both own a key have different views. Each needs an answer that the other has given
 * in that view, so the later one learns of the object. Until it has agreed, a process opens only the keys
 * that it has owned in every view since it last agreed.
 *
 * Processes that do not list each other can both open a key. A holder answers again after each change of
 * its view and each pause, so the owner finds both copies when they meet.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Answer, ListedCopy, Question, RuleMessage } from '../protocol.ts'
import { type Copy, MissingHolders, resolveConflict } from './conflicts.ts'
import { Candidates, View } from './view.ts'

/** A page is read in one turn of the event loop. */
const MAX_COPIES_PER_PAGE = 10_000
/** The question of a process that has left the view is kept, since it may return. The oldest is forgotten. */
const MAX_QUESTIONS = 4_096
/** After a pause, a process can take some seconds to learn of the members that have joined meanwhile. */
const MAX_UNLISTED_WAIT_MS = 10_000

export interface AgreementPorts {
  /** Delivers the messages once and in order, while the receiver is in the view. They have one type. */
  send(to: string, messages: readonly RuleMessage[]): void
  /** The copies in this process whose keys belong to an owner. */
  copiesFor(owner: string, now: number): ListedCopy[]
  copyOf(key: string): Copy | undefined
  /** False while a duplicate closes, and while a batch of an earlier invitation may have arrived or not. */
  isSettled(): boolean
  /** Forgets the copies of these keys, and closes those that are open. */
  drop(keys: readonly string[]): void
  /** A copy has stayed, although a minority has opened and closed its key meanwhile. */
  onOverruled(key: string): void
  /** The keys of this owner, which may be this process, can now open, close and move. */
  onDecided(owner: string): void
}

/** This process as a holder, in the round of another owner. */
interface OwnerRound {
  readonly question: Question
  stage: 'asked' | 'answered' | 'dropping' | 'invited'
}

/** This process as an owner. */
class Round {
  readonly number: number
  phase: 'asking' | 'dropping' | 'agreed' = 'asking'
  /** The holders whose answers, or whose `dropped`, are missing. */
  readonly awaited = new Set<string>()
  /** Those whose first page has arrived. */
  readonly answered = new Set<string>()
  /** Those that hold keys of this owner. */
  readonly listers = new Set<string>()
  readonly copies = new Map<string, Copy>()
  /** The further copies of the keys in `copies`. */
  readonly rivals = new Map<string, Copy[]>()
  /** Whether a holder that has agreed before shares the view. */
  isVouched = false

  constructor(number: number) {
    this.number = number
  }
}

export class Agreement {
  view = new View([], [])
  readonly missing = new MissingHolders()
  readonly #self: string
  readonly #ports: AgreementPorts
  readonly #owners = new BoundedMap<string, OwnerRound>(MAX_QUESTIONS)
  /** The holders that have asked since a pause, and that no view has had since then, with the time. */
  readonly #unlisted = new BoundedMap<string, number>(MAX_QUESTIONS)
  #round = new Round(0)
  /** The keys of this process that others hold. */
  #elsewhere = new Map<string, Copy>()
  /**
   * The candidates of all views since the last agreement. A key that this process wins among them was its
   * own in each of these views. Undefined if no key was.
   */
  #allCandidates: Candidates | undefined
  #knowsAllMembers = false
  #isEstablished = false
  #hasPaused = false

  constructor(self: string, ports: AgreementPorts) {
    this.#self = self
    this.#ports = ports
  }

  get isAgreed(): boolean {
    return this.#round.phase === 'agreed'
  }

  /** Whether others may have opened the keys of this process. Then it serves and closes nothing. */
  get isFenced(): boolean {
    return this.#hasPaused || !this.view.holders.has(this.#self)
  }

  /** The holders that the current round waits for. */
  get awaited(): string[] {
    return [...this.#round.awaited, ...this.#unlisted.keys()]
  }

  /** Whether this process may open a key of which it has no copy, unless `holderOf()` names one. */
  owns(hash: number): boolean {
    return this.#allCandidates?.ownerOf(hash) === this.#self
  }

  holderOf(key: string): string | undefined {
    return this.#elsewhere.size === 0 ? undefined : this.#elsewhere.get(key)?.holder
  }

  /** The round in which an owner has invited this process to hand its keys over. */
  invitationOf(owner: string | undefined): number | undefined {
    const round = owner === undefined ? undefined : this.#owners.get(owner)
    return round?.stage === 'invited' ? round.question.round : undefined
  }

  /** Whether a batch for this round may be taken. */
  accepts(round: number): boolean {
    return this.isAgreed && round === this.#round.number
  }

  onAdopted(key: string): void {
    this.#elsewhere.delete(key)
  }

  /** The owner has refused a batch, so its next question is on its way. */
  onRefused(owner: string, round: number): void {
    const known = this.#owners.get(owner)
    if (known?.stage === 'invited' && known.question.round === round) known.stage = 'answered'
  }

  /** `knowsAllMembers`: no live member has unknown subscriptions. The view may be the current one. */
  onView(view: View, knowsAllMembers: boolean, now: number): void {
    this.#knowsAllMembers = knowsAllMembers
    if (view === this.view) return this.advance(now)
    this.view = view
    for (const id of view.holders.keys()) this.#unlisted.delete(id)
    const lists = [this.#allCandidates?.ids ?? [], view.candidates.ids]
    const isInBoth = lists.every((ids) => ids.includes(this.#self))
    this.#allCandidates = isInBoth ? new Candidates(lists.flat()) : undefined
    this.#startAnew(now)
  }

  /** This process has not run for so long that others may have declared it failed. */
  onPause(now: number): void {
    this.#hasPaused = true
    this.#allCandidates = undefined
    this.#startAnew(now)
  }

  onTick(now: number): void {
    if (this.missing.expire(now) && this.isAgreed) this.#ports.onDecided(this.#self)
    for (const [id, askedAt] of this.#unlisted) {
      if (now - askedAt < MAX_UNLISTED_WAIT_MS) continue
      this.#unlisted.delete(id)
      this.advance(now)
    }
    // Another holder may have agreed since its answer, and can vouch for the view now.
    const { phase, awaited } = this.#round
    if (!this.#isEstablished && phase === 'asking' && awaited.size === 0) this.#ask(now)
  }

  receive(from: string, message: RuleMessage, now: number): void {
    const owner = this.#owners.get(from)
    const isOfOwner = owner?.stage === 'answered' && owner.question.round === message.round
    const isOfRound = message.round === this.#round.number
    if (message.type === 'question') this.#onQuestion(from, message, now)
    else if (message.type === 'answer' && isOfRound) this.#onAnswer(from, message, now)
    else if (message.type === 'dropped' && isOfRound && this.#round.phase === 'dropping')
      this.#round.awaited.delete(from)
    else if (message.type === 'drop' && isOfOwner) {
      owner.stage = 'dropping'
      this.#ports.drop(message.keys)
    } else if (message.type === 'invite' && isOfOwner) {
      owner.stage = 'invited'
      this.#ports.onDecided(from)
    }
    this.advance(now)
  }

  /** Takes the steps that are due. Call it when `isSettled()` may have become true. */
  advance(now: number): void {
    if (!this.view.holders.has(this.#self) || !this.#ports.isSettled()) return
    for (const [id, owner] of this.#owners) this.#respond(id, owner, now)
    const round = this.#round
    if (round.awaited.size > 0 || this.#unlisted.size > 0) return
    // Without a holder that vouches for the view, a member with unknown subscriptions may hold any key.
    const isComplete = this.#isEstablished || round.isVouched || this.#knowsAllMembers
    if (round.phase === 'asking' && isComplete) this.#decide(round)
    if (round.phase === 'dropping' && round.awaited.size === 0 && this.#ports.isSettled()) this.#agree(round)
  }

  /** Earlier answers no longer count, in either direction. */
  #startAnew(now: number): void {
    for (const owner of this.#owners.values()) owner.stage = 'asked'
    this.#ask(now)
  }

  #ask(now: number): void {
    const round = new Round(this.#round.number + 1)
    this.#round = round
    for (const id of this.view.holders.keys()) {
      if (id === this.#self) continue
      round.awaited.add(id)
      this.#ports.send(id, [{ type: 'question', round: round.number, view: this.view.digest }])
    }
    this.advance(now)
  }

  #onQuestion(from: string, question: Question, now: number): void {
    this.#owners.set(from, { question, stage: 'asked' })
    // If all holders were replaced during the pause, this one would agree with itself, and save stale copies.
    if (this.#hasPaused && !this.view.holders.has(from) && !this.#unlisted.has(from))
      this.#unlisted.set(from, now)
  }

  #respond(id: string, owner: OwnerRound, now: number): void {
    const { round, view } = owner.question
    if (owner.stage === 'dropping') this.#ports.send(id, [{ type: 'dropped', round }])
    else if (owner.stage === 'asked' && view === this.view.digest)
      this.#ports.send(id, this.#answer(round, this.#ports.copiesFor(id, now), now))
    else return
    owner.stage = 'answered'
  }

  #answer(round: number, copies: readonly ListedCopy[], now: number): Answer[] {
    const pages = Math.max(1, Math.ceil(copies.length / MAX_COPIES_PER_PAGE))
    return Array.from({ length: pages }, (_, page) => ({
      type: 'answer',
      round,
      page,
      pages,
      isEstablished: this.#isEstablished,
      missing: page === 0 ? this.missing.list(now) : [],
      copies: copies.slice(page * MAX_COPIES_PER_PAGE, (page + 1) * MAX_COPIES_PER_PAGE),
    }))
  }

  #onAnswer(holder: string, answer: Answer, now: number): void {
    const round = this.#round
    // Its view has changed and changed back, or it has paused, so the first answer is out of date.
    if (answer.page === 0 && round.answered.has(holder)) return this.#ask(now)
    round.answered.add(holder)
    round.isVouched ||= answer.isEstablished
    for (const [id, ageMs] of answer.missing)
      if (!this.view.holders.has(id)) this.missing.add(id, now - ageMs)
    for (const [key, ageMs, side, isTrace] of answer.copies) {
      const copy = { holder, since: now - ageMs, side, isTrace }
      if (round.copies.has(key)) round.rivals.set(key, [...(round.rivals.get(key) ?? []), copy])
      else round.copies.set(key, copy)
    }
    if (answer.copies.length > 0) round.listers.add(holder)
    if (answer.page === answer.pages - 1) round.awaited.delete(holder)
  }

  /** Leaves one copy of each key. */
  #decide(round: Round): void {
    const losers = new Map<string, string[]>()
    for (const [key, copy] of round.copies) {
      const own = this.#ports.copyOf(key)
      if (own === undefined && !round.rivals.has(key)) continue
      const copies = [copy, ...(round.rivals.get(key) ?? []), ...(own ? [own] : [])]
      const { winner, overrulesTrace } = resolveConflict(copies, this.view.holders.size)
      if (overrulesTrace) this.#ports.onOverruled(key)
      if (winner === own) round.copies.delete(key)
      else round.copies.set(key, winner)
      for (const { holder } of copies) {
        if (holder === winner.holder) continue
        const keys = losers.get(holder) ?? []
        losers.set(holder, keys)
        keys.push(key)
      }
    }
    round.phase = 'dropping'
    round.rivals.clear()
    this.#elsewhere = round.copies
    this.#ports.drop(losers.get(this.#self) ?? [])
    losers.delete(this.#self)
    for (const [holder, keys] of losers) {
      round.awaited.add(holder)
      this.#ports.send(holder, [{ type: 'drop', round: round.number, keys }])
    }
  }

  #agree(round: Round): void {
    round.phase = 'agreed'
    this.#isEstablished = true
    this.#hasPaused = false
    this.#allCandidates = this.view.candidates
    this.missing.onReturned(this.view.holders.keys())
    for (const holder of round.listers) this.#ports.send(holder, [{ type: 'invite', round: round.number }])
    this.#ports.onDecided(this.#self)
  }
}

/**
 * The option `confirmedBy`: a join counts only when a member that fits it has this node in its
 * table. In a mixed cluster, members without a rule let in nodes that others refuse, so the first
 * member that answers proves nothing about those. This part starts push/pulls with one fitting
 * member after the other, until the state of one has this node or the timeout of a join is over.
 */
import { formatAddress, formatIp } from '../../wire/address.ts'
import { decodeTags, hasTagValue } from '../../wire/tags.ts'
import type { GossipContext } from '../context.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import type { Exchange, OldEvents } from '../streams/exchange.ts'
import type { PeerEntry } from '../table/own-entry.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import { confirmationTimeout, isListed, type JoinResult, nameTaken } from './join-confirmation.ts'

/** A join that waits for a fitting member. */
interface Waiting {
  readonly ticket: number
  readonly oldEvents: OldEvents
  readonly dueAt: number
  /** The time of the next push/pull; `Infinity` while one runs. */
  exchangeAt: number
  /** Number of push/pulls with each member, by its address. */
  readonly exchanges: Map<string, number>
  /** How the member of the last push/pull shows this node. */
  last: { place: string; peerEntry: PeerEntry | undefined; error: string } | undefined
  onResult(result: JoinResult): void
}

const PUSH_PULLS_PER_TIMEOUT = 8

export class RequiredMembers {
  readonly #context: GossipContext
  readonly #pushPull: Pick<PushPull, 'startWith'>
  readonly #timeout: number
  readonly #waiting = new Set<Waiting>()

  constructor(context: GossipContext, pushPull: Pick<PushPull, 'startWith'>) {
    this.#context = context
    this.#pushPull = pushPull
    this.#timeout = confirmationTimeout(context.settings.probeInterval)
  }

  /**
   * `onResult` is called when a fitting member has this node in its table, and at once if
   * the option is not set.
   */
  confirm(ticket: number, oldEvents: OldEvents, onResult: (result: JoinResult) => void): void {
    const { settings, clock } = this.#context
    if (Object.keys(settings.confirmedBy).length === 0) return onResult({ kind: 'confirmed' })
    const waiting: Waiting = {
      ticket,
      oldEvents,
      dueAt: clock.now + this.#timeout,
      exchangeAt: clock.now,
      exchanges: new Map(),
      last: undefined,
      onResult,
    }
    this.#waiting.add(waiting)
    this.#advance(waiting)
  }

  /** The application has cancelled the join. */
  cancel(ticket: number): void {
    for (const waiting of this.#waiting)
      if (waiting.ticket === ticket && ticket !== 0)
        this.#conclude(waiting, { kind: 'unconfirmed', reason: 'silent', detail: 'the join was given up' })
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { exchangeAt, dueAt } of this.#waiting) next = Math.min(next, exchangeAt, dueAt)
    return next
  }

  wake(): void {
    for (const waiting of this.#waiting) this.#advance(waiting)
  }

  #advance(waiting: Waiting): void {
    const { now } = this.#context.clock
    if (now >= waiting.dueAt) return this.#conclude(waiting, this.#resultAfterTimeout(waiting))
    if (now >= waiting.exchangeAt) this.#exchange(waiting)
  }

  #exchange(waiting: Waiting): void {
    const { clock } = this.#context
    const pause = this.#timeout / PUSH_PULLS_PER_TIMEOUT
    const { exchanges } = waiting
    const [member] = this.#fittingMembers().toSorted(
      (a, b) => (exchanges.get(a.place) ?? 0) - (exchanges.get(b.place) ?? 0),
    )
    if (member === undefined) {
      waiting.exchangeAt = clock.now + pause
      return
    }
    const { name, ip, port, place } = member
    waiting.exchangeAt = Number.POSITIVE_INFINITY
    exchanges.set(place, (exchanges.get(place) ?? 0) + 1)
    const done: Exchange['done'] = (error, { peerEntry }) => {
      if (!this.#waiting.has(waiting)) return
      waiting.last = { place, peerEntry, error }
      if (peerEntry !== undefined && isListed(peerEntry))
        return this.#conclude(waiting, { kind: 'confirmed' })
      waiting.exchangeAt = clock.now + pause
    }
    // The first push/pull of the join has set the time before which events are ignored. A second
    // one would ignore events sent since.
    const oldEvents = waiting.oldEvents === 'ignore' ? 'unasked' : waiting.oldEvents
    this.#pushPull.startWith(name, ip, port, { reason: 'sync', oldEvents, done })
  }

  /** The living members that fit the option. */
  #fittingMembers(): { name: Uint8Array; ip: string; port: number; place: string }[] {
    const { members, self, settings } = this.#context
    const { name, tags = {} } = settings.confirmedBy
    const wanted = Object.entries(tags)
    const fitting = []
    for (let row = 0; row < members.rowCount; row++) {
      if (row === self.row || !members.isUsed(row) || members.state[row] !== NODE_STATE.alive) continue
      if (name !== undefined && new TextDecoder().decode(members.name(row)) !== name) continue
      const memberTags = wanted.length === 0 ? {} : decodeTags(members.meta(row).slice())
      if (!wanted.every(([tag, value]) => hasTagValue(memberTags, tag, value))) continue
      const ip = formatIp(members.address(row))
      const port = members.port[row]
      fitting.push({ name: members.name(row).slice(), ip, port, place: formatAddress(ip, port) })
    }
    return fitting
  }

  #resultAfterTimeout({ last }: Waiting): JoinResult {
    if (last === undefined) {
      const detail = `no living member fits confirmedBy, ${JSON.stringify(this.#context.settings.confirmedBy)}`
      return { kind: 'unconfirmed', reason: 'missing', detail }
    }
    const { place, peerEntry, error } = last
    if (peerEntry?.state === 'absent') {
      const detail = `${place} fits confirmedBy and does not list us: a rule there does not let us in`
      return { kind: 'refused', reason: 'rule', detail }
    }
    // A dead member keeps its name for a while, and its address with it.
    if (peerEntry !== undefined && peerEntry.address !== this.#ownPlace)
      return nameTaken(this.#context.self, peerEntry.address)
    const detail = error === '' ? `${place} holds us for gone` : `${place}: ${error}`
    return { kind: 'unconfirmed', reason: 'silent', detail }
  }

  get #ownPlace(): string {
    const { ip, port } = this.#context.self
    return formatAddress(ip, port)
  }

  #conclude(waiting: Waiting, result: JoinResult): void {
    this.#waiting.delete(waiting)
    waiting.onResult(result)
  }
}

/**
 * Decides that messages may be missing where their sender cannot say so: its link has ended without
 * a goodbye. The sender gets some time to account for them on a new link.
 */
import type { LinkContext } from '../context.ts'
import type { Origin } from './call.ts'
import type { InboundLink } from './inbound-link.ts'

/** 3 s. A sender whose dials have failed may wait 5 s for the next one, unless it has left. */
const DOUBT_TICKS = { opened: 6, unopened: 16 } as const

interface Doubt {
  readonly link: InboundLink
  /** No link of the sender has opened. Its next one settles that, since it reports what was lost. */
  readonly isUnopened: boolean
  ticks: number
}

export class Doubts {
  readonly #context: LinkContext
  readonly #reportGap: (link: InboundLink) => void
  readonly #open = new Map<Origin, Doubt>()
  /** Senders that have closed an opened link, and still have others. */
  readonly #heard = new Set<Origin>()

  constructor(context: LinkContext, reportGap: (link: InboundLink) => void) {
    this.#context = context
    this.#reportGap = reportGap
  }

  has(origin: Origin): boolean {
    return this.#open.has(origin)
  }

  /** The sender has said whether messages are missing. */
  onAccounted(origin: Origin): void {
    origin.owesGoodbye = false
    this.#open.delete(origin)
  }

  onAccepted(origin: Origin): void {
    if (this.#open.get(origin)?.isUnopened) this.#open.delete(origin)
  }

  onClosed(link: InboundLink): void {
    const { origin } = link
    const isUnfinished = origin.owesGoodbye && link.isNewest && link.supports('completeness')
    // The first messages of a sender that has left can have ended on a dead connection.
    if (isUnfinished || (link.abandonCheck.isAbandoned && link.hasSenderLeft && !link.isReplaced))
      this.#raise(link, false)
    if (link.wasHeard) this.#heard.add(origin)
    // A sender cannot say goodbye on a link that has not opened.
    if (origin.links.size === 0 && !this.#heard.delete(origin)) this.#raise(link, true)
  }

  /** Stops waiting for the senders that match, since they will open no further link. */
  conclude(isOver: (origin: Origin) => boolean): void {
    for (const [origin, { link }] of this.#open) if (isOver(origin)) this.#report(link)
  }

  tick(): void {
    for (const [{ name }, doubt] of this.#open) {
      const isPatient = doubt.isUnopened && this.#context.environment.member(name)?.status !== 'left'
      if (++doubt.ticks >= (isPatient ? DOUBT_TICKS.unopened : DOUBT_TICKS.opened)) this.#report(doubt.link)
    }
  }

  #report(link: InboundLink): void {
    this.onAccounted(link.origin)
    this.#reportGap(link)
  }

  #raise(link: InboundLink, isUnopened: boolean): void {
    if (this.#open.get(link.origin)?.isUnopened !== false)
      this.#open.set(link.origin, { link, isUnopened, ticks: 0 })
  }
}

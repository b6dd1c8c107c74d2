/**
 * Sends closed entries to the owners that have invited them. Each owner gets one batch at a time, so the
 * entries that close meanwhile form the next one.
 */

import type { Entry } from '../entries.ts'
import type { MovedEntry } from '../protocol.ts'
import type { Agreement } from './agreement.ts'
import type { Channel, Outcome } from './channel.ts'

/** A batch ends with the entry that exceeds this. */
const MAX_BATCH_BYTES = 2 ** 19
const ENTRY_OVERHEAD_BYTES = 32

export interface HandOverPorts {
  onSent(entries: readonly Entry[], outcome: Outcome): void
  onSettled(): void
}

interface Route {
  /** Of the invitation. */
  readonly round: number
  readonly outbox: Entry[]
}

export class HandOver {
  /** The entries that wait for a batch, or for its outcome. */
  size = 0
  readonly #agreement: Agreement
  readonly #channel: Channel
  readonly #ports: HandOverPorts
  /** Only owners with such entries have one. */
  readonly #routes = new Map<string, Route>()

  constructor(agreement: Agreement, channel: Channel, ports: HandOverPorts) {
    this.#agreement = agreement
    this.#channel = channel
    this.#ports = ports
  }

  /** Whether no batch of an earlier invitation is on its way. It would falsify an answer. */
  get isSettled(): boolean {
    for (const [owner, { round }] of this.#routes)
      if (this.#agreement.invitationOf(owner) !== round) return false
    return true
  }

  add(entry: Entry, owner: string, round: number): void {
    const known = this.#routes.get(owner)
    const route = known ?? { round, outbox: [] }
    route.outbox.push(entry)
    this.size += 1
    if (known !== undefined) return
    this.#routes.set(owner, route)
    setImmediate(() => this.#sendNext(owner, route))
  }

  #sendNext(owner: string, route: Route): void {
    const { round, outbox } = route
    if (outbox.length === 0 || this.#agreement.invitationOf(owner) !== round) {
      this.#routes.delete(owner)
      this.#finish(outbox, 'refused')
      return this.#ports.onSettled()
    }
    const batch = takeBatch(outbox)
    const now = performance.now()
    const entries = batch.map((entry) => movedEntryOf(entry, now))
    this.#channel.send(owner, [{ type: 'batch', round, entries }], (outcome) => {
      if (outcome !== 'taken') this.#agreement.onRefused(owner, round)
      this.#finish(batch, outcome)
      this.#sendNext(owner, route)
    })
  }

  #finish(entries: readonly Entry[], outcome: Outcome): void {
    this.size -= entries.length
    this.#ports.onSent(entries, outcome)
  }
}

function takeBatch(outbox: Entry[]): Entry[] {
  let count = 0
  for (let bytes = 0; count < outbox.length && bytes < MAX_BATCH_BYTES; count++)
    bytes += ENTRY_OVERHEAD_BYTES + outbox[count].key.length + outbox[count].state.length
  return outbox.splice(0, count)
}

function movedEntryOf({ key, since, side, isActive, state }: Entry, now: number): MovedEntry {
  return [key, Math.round(now - since), side, isActive, state]
}

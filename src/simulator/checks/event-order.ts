/**
 * The promise about user events: each member has those of each sender once, in the order in which
 * they were sent, or knows how many are lost. An application gets its own events at once and in
 * order, so its list is what the lists of the others are compared with.
 *
 * The order is that of one process. An event of an earlier one can lie behind a partition, and
 * neither the new process nor the receiver knows of it.
 */
import type { Transition } from '../node/application.ts'
import type { SimulatedNode } from '../node/node.ts'

interface Sent {
  readonly place: number
  readonly lamportTime: number
  /** How often its sender had started. */
  readonly start: number
}

/** The user events of one sender, as the application of one process has got them. */
interface Heard {
  readonly events: string[]
  lost: number
}

export class EventOrderChecks {
  /** The events that their senders have got themselves, by the name of the sender. */
  readonly #sent = new Map<string, Map<string, Sent>>()
  readonly #heard = new WeakMap<SimulatedNode, Map<string, Heard>>()
  /** All nodes by their names. Two nodes with one name have no common order. */
  readonly #nodes = new Map<string, Set<SimulatedNode>>()

  /** How often each node has started. */
  readonly #starts = new WeakMap<SimulatedNode, number>()

  onStart(node: SimulatedNode): void {
    this.#starts.set(node, (this.#starts.get(node) ?? 0) + 1)
    this.#heard.set(node, new Map())
    const same = this.#nodes.get(node.name)
    if (same === undefined) this.#nodes.set(node.name, new Set([node]))
    else same.add(node)
  }

  onTransition(node: SimulatedNode, { kind, name, detail, source, observer }: Transition): void {
    if (kind === 'lost') this.#heardBy(node, name).lost += Number(detail)
    if (kind !== 'user' || source === undefined) return
    const event = `${name} ${detail}`
    if (source === observer) {
      const sent = this.#sent.get(source) ?? new Map<string, Sent>()
      this.#sent.set(source, sent)
      const [lamportTime, start] = [Number(detail.split(' ', 1)[0]), this.#starts.get(node) ?? 0]
      if (!sent.has(event)) sent.set(event, { place: sent.size, lamportTime, start })
    }
    this.#heardBy(node, source).events.push(event)
  }

  /**
   * What is wrong with the events that the application of a running node has; empty if nothing is.
   */
  broken(node: SimulatedNode): string {
    for (const [source, heard] of this.#heard.get(node) ?? []) {
      const senders = this.#nodes.get(source) ?? new Set()
      const [sender] = senders
      if (senders.size !== 1 || sender === node) continue
      const what = this.#compare(node, source, heard, sender.sentEvents)
      if (what !== '') return `of ${source}: ${what}`
    }
    return ''
  }

  #compare(node: SimulatedNode, source: string, { events, lost }: Heard, sentEvents: number): string {
    const { old } = node.inside?.gossip.events ?? {}
    // What was sent before this member came, or before a time that it ignores, comes by the rules
    // of Serf.
    const since = old?.joinTime ?? Number.POSITIVE_INFINITY
    const sent = this.#sent.get(source) ?? new Map<string, Sent>()
    const counted = events.flatMap((event) => {
      const one = sent.get(event)
      return one === undefined || one.lamportTime < since ? [] : [one]
    })
    const newest = new Map<number, number>()
    for (const { place, start } of counted) {
      const before = newest.get(start) ?? place
      if (place < before) return `event ${place} came after ${before}`
      newest.set(start, place)
    }
    if (events.length + lost > sentEvents)
      return `${events.length} events and ${lost} lost ones of ${sentEvents}`
    const had = new Set(counted)
    const missing = [...sent.values()].filter(
      (one) => one.place > counted[0]?.place && one.lamportTime >= since && !had.has(one),
    )
    return missing.length <= lost ? '' : `${missing.length} are missing, and ${lost} are known to be lost`
  }

  #heardBy(node: SimulatedNode, source: string): Heard {
    const all = this.#heard.get(node) ?? new Map<string, Heard>()
    this.#heard.set(node, all)
    const heard = all.get(source) ?? { events: [], lost: 0 }
    all.set(source, heard)
    return heard
  }
}

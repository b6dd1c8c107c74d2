/**
 * Chooses the members that get the next round of gossip: at random, but those that got the last
 * packets come last. memberlist chooses anew for each round. Of the four sends of a message in a
 * small cluster, two often go to one member then, and another member is left out.
 */
import type { Random } from '../../util/random.ts'
import { chooseRows, type NodeList } from '../table/node-list.ts'

/** The sends of a message in a cluster of up to 999 members. */
const MAX_TRACKED_SENDS = 12

export class Receivers {
  /** The rows that got the last packets, oldest first. */
  #last: number[] = []

  choose(list: NodeList, random: Random, count: number, isReceiver: (row: number) => boolean): number[] {
    const last = this.#last
    const rows = chooseRows(list, random, count, (row) => isReceiver(row) && !last.includes(row))
    for (let i = 0; i < last.length && rows.length < count; i++) if (isReceiver(last[i])) rows.push(last[i])
    return rows
  }

  /**
   * Nothing is left to send. A member that joins later would otherwise come first, and get the
   * broadcast of its own join.
   */
  forget(): void {
    this.#last = []
  }

  /** The member in this row gets a packet. */
  remember(row: number): void {
    const at = this.#last.indexOf(row)
    if (at >= 0) this.#last.splice(at, 1)
    else if (this.#last.length === MAX_TRACKED_SENDS) this.#last.shift()
    this.#last.push(row)
  }
}

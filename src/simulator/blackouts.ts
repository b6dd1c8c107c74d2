/**
 * Blackouts: moments in which a process, or the whole network, is deaf and mute. Datagrams are
 * lost, and TCP sends again afterwards.
 */

/** The shortest time after which Linux sends unacknowledged data again, in milliseconds. */
const MIN_RTO_MS = 200

export class Blackouts<Node> {
  readonly #endsAt = new Map<Node, number>()
  #allEndAt = 0

  /** Begins a blackout of a process, or of all. */
  begin(node: Node | undefined, endsAt: number): void {
    if (node === undefined) this.#allEndAt = Math.max(this.#allEndAt, endsAt)
    else this.#endsAt.set(node, Math.max(this.#endsAt.get(node) ?? 0, endsAt))
  }

  isBetween(one: Node, other: Node, now: number): boolean {
    return now < this.#end(one, other)
  }

  /** The milliseconds that data of a stream waits. */
  wait(one: Node, other: Node, now: number): number {
    const end = this.#end(one, other)
    return now < end ? end - now + MIN_RTO_MS : 0
  }

  #end(one: Node, other: Node): number {
    if (this.#endsAt.size === 0) return this.#allEndAt
    return Math.max(this.#allEndAt, this.#endsAt.get(one) ?? 0, this.#endsAt.get(other) ?? 0)
  }
}

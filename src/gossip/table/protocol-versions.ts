/**
 * The protocol versions of members, and whether the members of two clusters are compatible.
 *
 * Nearly all members have the same versions, so each distinct set is interned, and a row stores its
 * index. The version check of a push/pull (`memberlist.verifyProtocol`) then examines a few sets
 * instead of all members.
 */
import { NODE_STATE } from './protocol-rules.ts'

/** Members with yet another set are rejected. */
const MAX_VERSION_SETS = 4096

interface VersionSet {
  /** pmin, pmax, pcur, dmin, dmax, dcur. */
  bytes: Uint8Array
  /** Members with these versions that memberlist has not forgotten. */
  nodes: number
  alive: number
}

export class VersionSets {
  // Index 0 means that the versions are not known yet.
  readonly #sets: VersionSet[] = [{ bytes: new Uint8Array(6), nodes: 0, alive: 0 }]
  readonly #numbers = new Map<number, number>()
  /** The last index that `number` returned. */
  #last = 0

  /** The index of the six-byte set at `start`; 0 if too many sets are stored. */
  number(bytes: Uint8Array, start: number): number {
    // Nearly every member has the same versions as the one before.
    if (this.#isLast(bytes, start)) return this.#last
    let key = 0
    for (let i = 0; i < 6; i++) key = key * 256 + bytes[start + i]
    const known = this.#numbers.get(key)
    if (known !== undefined) {
      this.#last = known
      return known
    }
    if (this.#sets.length >= MAX_VERSION_SETS) return 0
    this.#sets.push({ bytes: bytes.slice(start, start + 6), nodes: 0, alive: 0 })
    this.#numbers.set(key, this.#sets.length - 1)
    return this.#sets.length - 1
  }

  #isLast(bytes: Uint8Array, start: number): boolean {
    if (this.#last === 0) return false
    const last = this.#sets[this.#last].bytes
    for (let i = 0; i < 6; i++) if (last[i] !== bytes[start + i]) return false
    return true
  }

  bytes(number: number): Uint8Array {
    return this.#sets[number].bytes
  }

  /** Counts a member that changes its state. */
  onMoved(number: number, from: number, to: number): void {
    const set = this.#sets[number]
    set.nodes += Number(to !== NODE_STATE.forgotten) - Number(from !== NODE_STATE.forgotten)
    set.alive += Number(to === NODE_STATE.alive) - Number(from === NODE_STATE.alive)
  }

  /** Visits the sets that are in use, and whether one of their members is alive. */
  each(visit: (versions: Uint8Array, aliveness: 'some alive' | 'none alive', number: number) => void): void {
    for (const [number, set] of this.#sets.entries()) {
      if (set.nodes > 0) visit(set.bytes, set.alive > 0 ? 'some alive' : 'none alive', number)
    }
  }

  // Simulator

  /** Copies the sets of another, with their numbers and counts. */
  copyFrom(other: VersionSets): void {
    this.#sets.splice(0, this.#sets.length, ...other.#sets.map((set) => ({ ...set })))
    this.#numbers.clear()
    for (const [key, number] of other.#numbers) this.#numbers.set(key, number)
    this.#last = 0
  }
}

/** The versions that all alive members understand, and whether all members speak one of them. */
export class VersionRange {
  /** For memberlist and for Serf. */
  readonly #lowest = [0, 0]
  readonly #highest = [255, 255]
  /**
   * By memberlist version * 256 + Serf version: the first member that speaks them, by name or by
   * the number of its set.
   */
  readonly #spoken = new Map<number, string | number>()

  /** Adds the range that a member supports. Call this only for live members. */
  understands(versions: Uint8Array, at: number): void {
    for (let layer = 0; layer < 2; layer++) {
      const min = versions[at + 3 * layer]
      const max = versions[at + 3 * layer + 1]
      if (min > this.#lowest[layer]) this.#lowest[layer] = min
      if (max < this.#highest[layer]) this.#highest[layer] = max
    }
  }

  /** Whether a member that speaks these two versions was added. */
  has(memberlist: number, serf: number): boolean {
    return this.#spoken.has(memberlist * 256 + serf)
  }

  /** Adds what a member speaks, whatever its state. */
  speaks(memberlist: number, serf: number, who: string | number): void {
    if (!this.has(memberlist, serf)) this.#spoken.set(memberlist * 256 + serf, who)
  }

  /**
   * Names a member that speaks a version which an alive member does not understand; empty
   * when there is none.
   */
  describeMismatch(nameOf: (set: number) => string): string {
    for (const [spoken, who] of this.#spoken) {
      const serf = spoken & 255
      const memberlist = spoken >> 8
      if (
        isWithin(memberlist, this.#lowest[0], this.#highest[0]) &&
        isWithin(serf, this.#lowest[1], this.#highest[1])
      )
        continue
      const name = typeof who === 'number' ? nameOf(who) : who
      return `${name} speaks memberlist ${memberlist} and serf ${serf}; all alive members understand memberlist ${this.#lowest[0]} to ${this.#highest[0]} and serf ${this.#lowest[1]} to ${this.#highest[1]}`
    }
    return ''
  }
}

function isWithin(value: number, low: number, high: number): boolean {
  return value >= low && value <= high
}

/**
 * The processes that hold a kind, as one process sees them, and the owner of each key among them.
 *
 * The owner is chosen by rendezvous hashing, so a change moves only the keys that it must. All releases
 * must compute the same owner. Unlike the hash of `owner()`, this one reads a key only once, since each
 * change of the view looks up the owners of all objects.
 */
import { createHash } from 'node:crypto'
import type { Subscriber } from '../../links/types.ts'
import type { Question } from '../protocol.ts'

export function idOf({ name, process }: Subscriber): string {
  return `${process} ${name}`
}

export function processOf(id: string): Subscriber {
  const space = id.indexOf(' ')
  return { name: id.slice(space + 1), process: Number(id.slice(0, space)) }
}

/** FNV-1a over the code units. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5 | 0
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}

export class Candidates {
  readonly ids: readonly string[]
  readonly #seeds: Int32Array

  constructor(ids: Iterable<string>) {
    this.ids = [...new Set(ids)].sort()
    this.#seeds = Int32Array.from(this.ids, hashOf)
  }

  /** The owner of the key with this hash. Undefined without candidates. */
  ownerOf(hash: number): string | undefined {
    let owner: string | undefined
    let highest = -1
    for (let i = 0; i < this.#seeds.length; i++) {
      let mixed = Math.imul(hash ^ this.#seeds[i], 0x85ebca6b)
      mixed = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35)
      const score = (mixed ^ (mixed >>> 16)) >>> 0
      if (score <= highest) continue
      highest = score
      owner = this.ids[i]
    }
    return owner
  }
}

export class View {
  /** By ID. */
  readonly holders: ReadonlyMap<string, Subscriber>
  readonly ready: readonly string[]
  /** The IDs of the holders, and the names of the unreachable members, that have stopped responding to this process. */
  readonly silent: readonly string[]
  /** The live members whose subscriptions are unknown. */
  readonly unreachable: readonly string[]
  /** The ready holders. While there is none, requests in flight still need objects, so all are eligible. */
  readonly eligible: readonly string[]
  /** The eligible holders that are not silent, unless all of them are. */
  readonly candidates: Candidates
  /** Equal for equal holders and readiness. */
  readonly digest: string

  constructor(
    holders: Iterable<string>,
    ready: Iterable<string>,
    silent: readonly string[] = [],
    unreachable: readonly string[] = [],
  ) {
    const ids = [...new Set(holders)].sort()
    this.holders = new Map(ids.map((id) => [id, processOf(id)]))
    this.ready = [...new Set(ready)].filter((id) => this.holders.has(id)).sort()
    this.silent = silent.toSorted()
    this.unreachable = unreachable.toSorted()
    this.eligible = this.hasReady ? this.ready : ids
    const heard = this.eligible.filter((id) => this.hears(id))
    this.candidates = new Candidates(heard.length > 0 ? heard : this.eligible)
    const text = JSON.stringify([ids, this.ready])
    this.digest = createHash('sha256').update(text).digest('base64')
  }

  get hasReady(): boolean {
    return this.ready.length > 0
  }

  hears(id: string): boolean {
    return this.holders.has(id) && !this.silent.includes(id)
  }

  equals({ digest, silent, unreachable }: View): boolean {
    return (
      digest === this.digest && isSameList(silent, this.silent) && isSameList(unreachable, this.unreachable)
    )
  }

  /**
   * Whether the asker has this view, apart from third processes that are silent for one of the two `parties`.
   * A process cannot learn the subscriptions of a silent one, so it may list that one differently.
   */
  matches({ view, holders, ready, silent }: Question, parties: readonly string[]): boolean {
    if (view === this.digest) return true
    if (silent.length + this.silent.length === 0) return false
    const own = [...this.holders.keys()]
    const counts = (id: string): boolean =>
      parties.includes(id) || !(isSilentIn(holders, silent, id) || isSilentIn(own, this.silent, id))
    return (
      isSameList(holders.filter(counts), own.filter(counts)) &&
      isSameList(ready.filter(counts), this.ready.filter(counts))
    )
  }
}

function isSilentIn(holders: readonly string[], silent: readonly string[], id: string): boolean {
  return silent.includes(holders.includes(id) ? id : processOf(id).name)
}

export function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i])
}

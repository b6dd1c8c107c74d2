/**
 * The processes that hold a kind, as one process sees them, and the owner of each key among them.
 *
 * The owner is chosen by rendezvous hashing, so a change moves only the keys that it must. All releases
 * must compute the same owner. Unlike the hash of `owner()`, this one reads a key only once, since each
 * change of the view looks up the owners of all objects.
 */
import { createHash } from 'node:crypto'
import type { Subscriber } from '../../links/types.ts'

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
  /** The ready holders. While there is none, requests in flight still need objects, so all are candidates. */
  readonly candidates: Candidates
  /** Equal for equal views. */
  readonly digest: string

  constructor(holders: Iterable<string>, ready: Iterable<string>) {
    const ids = [...new Set(holders)].sort()
    this.holders = new Map(ids.map((id) => [id, processOf(id)]))
    this.ready = [...new Set(ready)].filter((id) => this.holders.has(id)).sort()
    this.candidates = new Candidates(this.hasReady ? this.ready : ids)
    const text = JSON.stringify([ids, this.ready])
    this.digest = createHash('sha256').update(text).digest('base64')
  }

  get hasReady(): boolean {
    return this.ready.length > 0
  }
}

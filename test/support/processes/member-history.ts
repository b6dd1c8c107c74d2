/**
 * The changes that a member has seen of others, kept for longer than the member keeps them. A
 * member keeps 256 changes. With sixty visitors these are ten seconds, while a suspicion
 * lasts up to 44 seconds.
 */
import type { Cluster } from 'folkmoot'
import { wallClock } from './child-process.ts'

const READ_EVERY = 4_000
const MAX_LINES = 500
/** Two readings give the time of the same change with a smaller difference than this. */
const SAME = 1_000

export class MemberHistory {
  readonly #cluster: Cluster
  readonly #ignored: string
  readonly #reading: NodeJS.Timeout
  readonly #lines = new Map<string, { name: string; at: number; text: string }>()

  /** Members whose names begin with `ignored` are left out. */
  constructor(cluster: Cluster, ignored: string) {
    this.#cluster = cluster
    this.#ignored = ignored
    // Reading fails when the member has ended, which is expected.
    this.#reading = setInterval(() => void this.#read().catch(() => undefined), READ_EVERY).unref()
  }

  close(): void {
    clearInterval(this.#reading)
  }

  /** The changes of one member, oldest first. */
  async of(name: string): Promise<string[]> {
    await this.#read()
    const lines = [...this.#lines.values()].filter((line) => line.name === name).sort((a, b) => a.at - b.at)
    return lines.map(({ at, text }) => `${new Date(at).toISOString()} ${text}`)
  }

  async #read(): Promise<void> {
    for (const { name, change, incarnation, accuser, confirmations, ago } of await this.#cluster.history()) {
      if (name.startsWith(this.#ignored)) continue
      const by = accuser === '' ? '' : ` by ${accuser}, ${confirmations} confirmations`
      const text = `${change} at ${incarnation}${by}`
      const at = wallClock() - ago
      const isKnown = [-1, 0, 1].some((more) => this.#lines.has(keyOf(name, text, at + more * SAME)))
      if (!isKnown) this.#lines.set(keyOf(name, text, at), { name, at, text })
    }
    for (const key of this.#lines.keys()) {
      if (this.#lines.size <= MAX_LINES) break
      this.#lines.delete(key)
    }
  }
}

function keyOf(name: string, text: string, at: number): string {
  return `${name} ${text} ${Math.floor(at / SAME)}`
}

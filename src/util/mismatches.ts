/**
 * Records that another process does not fit this cluster, for `folkmoot doctor`. A counter would not
 * show whether that is still the case.
 */
import type { Gauges } from './metric-names.ts'

/** `plaintext`: an unencrypted connection. `protocol`: one in HTTP or TLS. `name`: two members claim one name. */
export type Mismatch = 'key' | 'plaintext' | 'label' | 'protocol' | 'name'

/** Twice the default time between two attempts at a seed or a failed member. */
const MISMATCH_TTL_MS = 60_000

export class Mismatches {
  readonly #lastAt = new Map<Mismatch, number>()

  add(kind: Mismatch, now: number): void {
    this.#lastAt.set(kind, now)
  }

  gauges(now: number): Gauges {
    const gauges: Gauges = {}
    for (const [kind, at] of this.#lastAt)
      gauges[`mismatch{kind=${kind}}`] = Number(now - at < MISMATCH_TTL_MS)
    return gauges
  }
}

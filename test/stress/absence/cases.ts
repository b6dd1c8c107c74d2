/** What the service meets. */

export const INSTANCES = 4
/** `cut`: one host is cut off. `partition`: two hosts are on each side. */
const FAULTS = ['pause', 'cut', 'partition'] as const
/** What happens to another instance in the middle of the absence. */
const INCIDENTS = ['alone', 'deploy', 'crash'] as const
const SECONDS = [3, 10, 15, 45, 180]

export interface Case {
  readonly fault: (typeof FAULTS)[number]
  readonly seconds: number
  readonly incident: (typeof INCIDENTS)[number]
  readonly seed: number
}

/** Each fault with each length. The incidents rotate, so that three seeds in a row play all combinations. */
export function casesOf(seed: number, lengths: readonly number[] = SECONDS): Case[] {
  return lengths.flatMap((seconds, i) =>
    FAULTS.map((fault, j) => ({
      fault,
      seconds,
      incident: INCIDENTS[(seed + i + j) % INCIDENTS.length],
      seed,
    })),
  )
}

export function nameOf({ fault, seconds, incident, seed }: Case): string {
  return `${fault} of ${seconds} s, ${incident}, seed ${seed}`
}

/** The cases of one seed draw different hosts and times. */
export function seedOf({ fault, seconds, seed }: Case): number {
  return ((seed * 1_000 + seconds) * FAULTS.length + FAULTS.indexOf(fault)) % 2 ** 31
}

/** Who is measured in a comparison, and in which order. */
import type { Runs } from '../test/support/report/statistics.ts'

export interface Entrant<System> {
  readonly system: System
  /** Its name in the tables. */
  readonly label: string
}

export const againLabel = (label: string): string => `${label} again`

/** With `twice`, the first system is also the last, so that the two show what the position does. */
export function entrantsOf<System>(
  systems: readonly System[],
  twice: boolean | undefined,
  labelOf: (system: System) => string = String,
): Entrant<System>[] {
  const entrants = systems.map((system) => ({ system, label: labelOf(system) }))
  const again = entrants.slice(0, twice ? 1 : 0).map((one) => ({ ...one, label: againLabel(one.label) }))
  return [...entrants, ...again]
}

/**
 * The order of a round: the last of one round begins the next. In as many rounds as there are
 * entrants, each takes each position once, and all rest equally long.
 */
export function rotated<One>(entrants: readonly One[], round: number): One[] {
  const first = entrants.length - (round % entrants.length)
  return [...entrants.slice(first), ...entrants.slice(0, first)]
}

/**
 * The entrants take turns, so that other work on the machine affects all of them. The rotation
 * continues across calls of `run()`. Warm up through it too: a process that rests for longer after
 * its warm-up is measured as slower.
 */
export class Schedule<One extends object> {
  readonly #entrants: readonly One[]
  #roundsSoFar = 0

  constructor(entrants: readonly One[]) {
    this.#entrants = entrants
  }

  /** Gives each entrant one turn in each round. Returns them in their original order, with a sample for each round. */
  async run<Sample>(
    rounds: number,
    turn: (entrant: One, round: number) => Promise<Sample>,
    log?: (line: string) => void,
  ): Promise<(One & { samples: Sample[] })[]> {
    const samples = this.#entrants.map((): Sample[] => [])
    for (let round = 0; round < rounds; round++) {
      log?.(`round ${round + 1} of ${rounds}`)
      for (const [i, entrant] of rotated([...this.#entrants.entries()], this.#roundsSoFar++))
        samples[i].push(await turn(entrant, round))
    }
    return this.#entrants.map((entrant, i) => ({ ...entrant, samples: samples[i] }))
  }
}

export function samplesOf<Sample>(
  measured: readonly { label: string; samples: Sample[] }[],
  label: string,
): Sample[] {
  return measured.find((one) => one.label === label)?.samples ?? []
}

/** For a comparison of `Folkmoot` and `Serf`. */
export function runsOf<Sample>(measured: readonly { label: string; samples: Sample[] }[]): Runs<Sample> {
  const [ours, theirs, again] = ['Folkmoot', 'Serf', againLabel('Folkmoot')].map((label) =>
    samplesOf(measured, label),
  )
  return { ours, theirs, again }
}

/** What the protection against overload costs while there is none: CPU time beside 0.5.0. */
import type { Context, Size } from '../../test/support/report/report.ts'
import { entrantsOf, Schedule } from '../schedule.ts'
import type { HandlerName } from './handlers.ts'
import { type Pair, withPair } from './pair.ts'

const SAMPLE_MS = 400
const PER_SECOND = 5_000
const IN_FLIGHT = 64

/** V8 compiles differently in each process, so the rounds are spread over several starts. */
const PLANS: Readonly<Record<Size, { starts: number; warmUpRounds: number; rounds: number }>> = {
  full: { starts: 3, warmUpRounds: 4, rounds: 5 },
  quick: { starts: 1, warmUpRounds: 0, rounds: 1 },
}

interface Counts {
  requests: number
  refusals: number
}

const LOADS: Readonly<Record<string, (pair: Pair) => Promise<Counts>>> = {
  [`${IN_FLIGHT} in flight`]: async ({ caller }) => {
    const { answered, refused } = await caller.call('saturate', IN_FLIGHT, SAMPLE_MS)
    return { requests: answered, refusals: refused }
  },
  [`${PER_SECOND.toLocaleString('en')} a second`]: async ({ caller }) => {
    const { sent, refusals } = await caller.call('offer', PER_SECOND, 0, SAMPLE_MS)
    return { requests: sent, refusals }
  },
}

export interface Cost {
  handler: HandlerName
  load: string
  /** Microseconds of both processes for a request, in rounds that were measured in turn. */
  ours: number[]
  theirs: number[]
  /** Of Folkmoot's second entry, if it has one. */
  again: number[]
  refusals: number
}

/** Returns the CPU time for a request. */
async function sample(pair: Pair, cost: Cost): Promise<number> {
  const cpuBefore = pair.cpuMicroseconds()
  const { requests, refusals } = await LOADS[cost.load](pair)
  if (pair.system === 'Folkmoot') cost.refusals += refusals
  return (pair.cpuMicroseconds() - cpuBefore) / requests
}

export async function measureCost(handler: HandlerName, { size, twice }: Context): Promise<Cost[]> {
  const { starts, warmUpRounds, rounds } = PLANS[size]
  const entrants = entrantsOf(['Folkmoot', '0.5.0'] as const, twice)
  const costs = Object.keys(LOADS).map(
    (load): Cost => ({ handler, load, ours: [], theirs: [], again: [], refusals: 0 }),
  )
  const schedules = costs.map(() => new Schedule(entrants.map((_, index) => ({ index }))))
  const play = async (pairs: readonly Pair[]): Promise<void> => {
    if (pairs.length < entrants.length)
      return withPair(entrants[pairs.length].system, handler, (pair) => play([...pairs, pair]))
    for (let round = -warmUpRounds; round < rounds; round++)
      for (const [i, cost] of costs.entries()) {
        const measured = await schedules[i].run(1, ({ index }) => sample(pairs[index], cost))
        if (round < 0) continue
        for (const { index, samples } of measured)
          [cost.ours, cost.theirs, cost.again][index].push(...samples)
      }
  }
  for (let start = 0; start < starts; start++) await play([])
  return costs
}

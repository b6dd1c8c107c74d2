/**
 * Makes a failing scenario smaller. Traffic is removed first, then faults in smaller and smaller
 * groups, then members, then time. This repeats until nothing more can be removed.
 */
import type { Episode, Fault, Scenario, Traffic } from './scenario.ts'

/** The most scenarios that are played for this. */
const MAX_TRIALS = 400

/** `fails` plays a scenario, and returns whether it still fails in the same way. */
export function shrink(scenario: Scenario, fails: (scenario: Scenario) => boolean): Scenario {
  let least = scenario
  let trials = 0
  const accepts = (candidate: Scenario): boolean => {
    if (trials >= MAX_TRIALS) return false
    trials += 1
    if (!fails(candidate)) return false
    least = candidate
    return true
  }
  for (let before = ''; before !== JSON.stringify(least); ) {
    before = JSON.stringify(least)
    reduceTraffic(() => least, accepts)
    dropFaults(() => least, accepts)
    dropNodes(() => least, accepts)
    shorten(() => least, accepts)
    simplify(() => least, accepts)
  }
  return least
}

type Accepts = (candidate: Scenario) => boolean

/** Removes episodes and habits, and makes the remaining episodes plainer. */
function reduceTraffic(least: () => Scenario, accepts: Accepts): void {
  const reduce = (change: (traffic: Traffic) => Partial<Traffic>): void => {
    const { traffic } = least()
    const reduced = traffic && { ...traffic, ...change(traffic) }
    if (reduced && JSON.stringify(reduced) !== JSON.stringify(traffic))
      accepts({ ...least(), traffic: reduced })
  }
  for (const episode of least().traffic?.episodes ?? [])
    reduce(({ episodes }) => ({ episodes: episodes.filter((one) => one !== episode) }))
  for (const habit of least().traffic?.habits ?? [])
    reduce(({ habits }) => ({ habits: habits.filter((one) => one !== habit) }))
  const plainer: Partial<Episode>[] = [{ isStormy: false }, { isForgetful: false }, { partition: 0 }]
  for (const plain of plainer)
    reduce(({ episodes }) => ({ episodes: episodes.map((one) => ({ ...one, ...plain })) }))
}

/** Removes halves, then quarters, down to single faults. */
function dropFaults(least: () => Scenario, accepts: Accepts): void {
  // An episode can fail without any fault.
  if (least().faults.length > 1) accepts({ ...least(), faults: [] })
  for (let size = Math.max(1, least().faults.length >> 1); size >= 1; size >>= 1) {
    for (let from = 0; from < least().faults.length; ) {
      const faults = least().faults.toSpliced(from, size)
      if (!accepts({ ...least(), faults })) from += size
    }
  }
}

function dropNodes(least: () => Scenario, accepts: Accepts): void {
  for (let by = least().nodes >> 1; by >= 1; by >>= 1) {
    for (;;) {
      const nodes = least().nodes - by
      if (nodes < 2) break
      const isThere = ({ node, other }: Fault) => node < nodes && other < nodes
      if (!accepts({ ...least(), nodes, faults: least().faults.filter(isThere) })) break
    }
  }
}

function shorten(least: () => Scenario, accepts: Accepts): void {
  const { faults, chaos } = least()
  const end = (faults.at(-1)?.at ?? 0) + 1
  if (end < chaos) accepts({ ...least(), chaos: end })
  accepts({ ...least(), chaos: chaos >> 1, faults: faults.filter(({ at }) => at < chaos >> 1) })
}

/** Removes features and faults of the network that are not needed. */
function simplify(least: () => Scenario, accepts: Accepts): void {
  for (const part of ['loss', 'duplicates', 'corruption', 'breaks', 'late'] as const) {
    const { weather } = least()
    if ((weather[part] ?? 0) > 0) accepts({ ...least(), weather: { ...weather, [part]: 0 } })
  }
  const { delays, ...evenly } = least().weather
  if (delays !== undefined && delays !== 'uniform') accepts({ ...least(), weather: evenly })
  for (const feature of least().features) {
    accepts({ ...least(), features: least().features.filter((one) => one !== feature) })
  }
}

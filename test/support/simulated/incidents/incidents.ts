/**
 * The catalogue of simulated incidents, for the benchmarks, the comparison with the previous release and the
 * table of mechanisms. An incident returns its own figure. If it has none, its figure is the time from its end
 * until all lists are right. Times are in milliseconds.
 */
import { BASIC_INCIDENTS } from './basic.ts'
import { DEPARTURES } from './departures.ts'
import { JOINS } from './joins.ts'
import { MESSAGES } from './messages.ts'
import { OUTAGES } from './outages.ts'
import type { PoolFleet } from './pool-fleet.ts'
import { RESTARTS } from './restarts.ts'

const INCIDENTS = { ...BASIC_INCIDENTS, ...DEPARTURES, ...OUTAGES, ...JOINS, ...RESTARTS, ...MESSAGES }

export type Incident = keyof typeof INCIDENTS

/** Plays an incident, and returns its figure. */
export async function playIncident(fleet: PoolFleet, incident: Incident): Promise<number> {
  const figure = await INCIDENTS[incident](fleet)
  return typeof figure === 'number' ? figure : await fleet.converge()
}

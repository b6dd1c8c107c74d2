/**
 * Theory compared with measured values, with enough runs for narrow limits: the spread of an event
 * over 10, 100 and 1,000 members at 0, 10 and 25% packet loss, the period in which a death is first
 * probed, over hundreds of deaths, and the traffic of a member at rest.
 */

import assert from 'node:assert/strict'
import { detection } from '../../harness/simulated/detection.ts'
import { Meter, restingPool } from '../../harness/simulated/pool.ts'
import { assertWithinFormulas, type Spread, spread } from '../../harness/simulated/spread.ts'
import { longTest } from '../helpers/long-test.ts'

const LOSSES = [0, 0.1, 0.25]
/** The numbers of members, events and deaths. */
const POOLS = [
  { members: 10, events: 200, kills: 400 },
  { members: 100, events: 60, kills: 400 },
  { members: 1_000, events: 12, kills: 0 },
]
/**
 * The allowed error of the mean period. Three standard deviations of the mean of 400
 * geometric numbers are 9%.
 */
const TOLERANCE = 0.1

function logged(found: Spread): Spread {
  console.error(`${found.members} members, loss ${found.loss}: all in ${found.all} ms`)
  return found
}

function rested(seed: number, members: number): number {
  const pool = restingPool(members, { seed, keep: () => false })
  const meter = new Meter(pool)
  pool.world.run(60_000)
  const { datagrams } = meter.read()
  assert.ok(Math.abs(datagrams - 2) < 0.02, `${members} members: ${datagrams} datagrams a second`)
  return Math.round(datagrams * 1_000) / 1_000
}

function rounded(found: Record<string, number>): Record<string, number> {
  return Object.fromEntries(
    Object.entries(found).map(([name, value]) => [name, Number(value.toPrecision(4))]),
  )
}

longTest('spreads events and detects deaths as the formulas say', async (seed) => {
  const spreads = POOLS.flatMap(({ members, events }) =>
    LOSSES.map((loss) => logged(spread({ seed, members, loss, events }))),
  )
  for (const found of spreads) assertWithinFormulas(found)
  const deaths = POOLS.filter(({ kills }) => kills > 0).map(({ members, kills }) =>
    detection({ seed, members, loss: 0, kills }),
  )
  for (const { members, firstPeriod, swimPeriod } of deaths)
    assert.ok(
      Math.abs(firstPeriod / swimPeriod - 1) < TOLERANCE,
      `${members} members: first probed in period ${firstPeriod}, SWIM ${swimPeriod}`,
    )
  return {
    spread: spreads.map(({ curve, ...found }) => rounded(found)),
    detection: deaths.map(({ curve, ...found }) => rounded(found)),
    'datagrams sent by a member at rest, a second': Object.fromEntries(
      POOLS.map(({ members }) => [members, rested(seed, members)]),
    ),
  }
})

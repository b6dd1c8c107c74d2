/**
 * Measured values compared with theory: how fast events spread, in which period a death is first
 * probed, the traffic at rest, and the effect of Lifeguard. `SCALE` adds runs, which narrow the
 * limits, and larger clusters: 1,000 members from 10, and 10,000 from 100.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, SCALE, scaled } from '../support/scale.ts'
import { detection } from '../support/simulated/detection.ts'
import { CONFIGURATIONS, type Configuration, interval } from '../support/simulated/lifeguard.ts'
import { Meter, restingPool } from '../support/simulated/pool.ts'
import { assertWithinFormulas, spread } from '../support/simulated/spread.ts'

const LARGE_CLUSTERS = [1_000, 10_000].filter((members) => members <= 100 * SCALE)

for (const [members, loss] of [
  [10, 0],
  [60, 0],
  [60, 0.25],
  ...LARGE_CLUSTERS.flatMap((members) => [0, 0.1, 0.25].map((loss) => [members, loss])),
]) {
  test(`spreads an event to ${members} as fast as theory predicts at ${loss * 100}% loss`, () => {
    assertWithinFormulas(spread({ seed: 1, members, loss, events: members > 100 ? 12 : scaled(10) }))
  })
}

test('detects a death in the period that the SWIM paper predicts', () => {
  const kills = scaled(IS_FULL_MATRIX ? 40 : 15)
  const { firstPeriod, swimPeriod, silent, suspicion, allFailed, falsePositives } = detection({
    seed: 7,
    members: 32,
    loss: 0,
    kills,
    // Probes alone find the dead, as in the paper.
    options: { restartGrace: 3_600_000, extraGossipRounds: 0 },
  })
  // Periods are geometric with a standard deviation of 0.96. Their mean may be off by three of its own.
  assert.ok(
    Math.abs(firstPeriod - swimPeriod) < (3 * 0.96) / Math.sqrt(kills),
    `${firstPeriod}, SWIM ${swimPeriod}`,
  )
  // The suspicion follows a second after the probe, and its confirmations within two more
  // rounds of probes.
  assert.ok(allFailed >= suspicion && allFailed <= silent + suspicion + 3_000, `${allFailed} ms`)
  assert.equal(falsePositives, 0)
})

test('sends two packets per second and member at rest', () => {
  for (const members of [10, 60, ...LARGE_CLUSTERS]) {
    const pool = restingPool(members, { seed: 3, keep: () => false })
    const meter = new Meter(pool)
    pool.world.run(60_000)
    const { datagrams } = meter.read()
    assert.ok(Math.abs(datagrams - 2) < 0.02, `${members} members: ${datagrams} a second`)
  }
})

if (IS_FULL_MATRIX) {
  // Some members can neither send nor receive for longer than SWIM's suspicion of 9 s, again and again.
  test('avoids false failures with Lifeguard, compared with SWIM', () => {
    const anomalies = { concurrent: 12, lasting: 12_300, pausing: 64, length: 40_000 }
    const run = (configuration: Configuration) => {
      const options = CONFIGURATIONS[configuration]
      return interval({ seed: 5, members: 64, options, anomalies })
    }
    const [swim, lifeguard] = [run('SWIM'), run('Lifeguard')]
    assert.ok(swim.all >= anomalies.concurrent, `the anomaly does not bite: ${swim.all}`)
    assert.ok(lifeguard.all <= 0.03 * swim.all, `${lifeguard.all} of ${swim.all}`)
    assert.ok(lifeguard.datagrams <= 1.15 * swim.datagrams)
  })
}

/** The longest delay of a lost last event in a large cluster. `npm run bench` plays ten seeds of each incident. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { SEED, scaled } from '../../../support/scale.ts'
import { EVENT_INCIDENTS, longestDelay } from '../../../support/simulated/incidents/last-events.ts'

for (const incident of EVENT_INCIDENTS) {
  test(`delivers each event within ${incident.limitMs} ms: ${incident.title}`, async () => {
    const seeds = scaled(incident.members > 100 ? 1 : 2)
    for (let seed = SEED; seed < SEED + seeds; seed++) {
      const ms = await longestDelay(simulate, incident, seed)
      assert.ok(ms <= incident.limitMs, `${ms} ms with seed ${seed}`)
    }
  })
}

/** When the problems of a store are reported. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Outages, storeLogger } from '../../../../src/stores/lead/store-log.ts'
import { WarningLimit } from '../../../../src/util/safe-logger.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { VirtualTime } from '../virtual-time.ts'

test('reports each kind of problem once a minute, and only the end of an outage', (t) => {
  const time = new VirtualTime(t)
  const { lines, logger } = keptLog()
  const outages = new Outages(logger)
  for (const elapsed of [0, 59_999, 60_000]) {
    time.elapsed = elapsed
    outages.recordOverload(`slow ${elapsed}`)
    outages.recordSuccess('never')
    outages.recordFailure(`down ${elapsed}`)
    outages.recordSuccess('up')
  }
  assert.deepEqual(lines, ['slow 0', 'down 0', 'up', 'slow 60000', 'down 60000', 'up'])
})

for (const [gapMs, warnings] of [
  [1_999, 0],
  [2_000, 1],
  [15_000, 1],
  [15_001, 0],
])
  test(`without a logger, two failures within ${gapMs} ms cause ${warnings} warnings`, (t) => {
    const time = new VirtualTime(t)
    const shown = t.mock.method(WarningLimit.prototype, 'lineFor', () => undefined)
    const outages = new Outages(storeLogger(undefined))
    outages.recordFailure('down')
    time.elapsed = gapMs
    outages.recordFailure('down')
    assert.equal(shown.mock.callCount(), warnings)
  })

/** The benchmarks of large clusters at a tiny size. They must measure something; the figures do not matter. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as large from '../../../bench/sections/large.ts'
import * as sweep from '../../../bench/sections/sweep.ts'
import { hasFirewall } from '../../support/large/firewall.ts'
import { hasSerfLibrary } from '../../support/measured/serf-library-process.ts'
import { medianOf } from '../../support/report/statistics.ts'
import { IS_CI } from '../../support/scale.ts'

// The bundle may be stale.
process.env.FOLKMOOT_LIBRARY = import.meta.resolve('folkmoot')

/** The limit suffices on a busy machine. */
const QUICK = { size: 'quick', limitMs: 120_000, log() {} } as const
const skip = (hasFirewall() && hasSerfLibrary) || IS_CI ? false : 'needs root, nft and the Go library of Serf'

describe('large clusters', { concurrency: true, skip }, () => {
  test('a mixed cluster has a time and counts in each scenario', async () => {
    const rows = ['join', 'flow', 'crash', 'newcomer', 'partition']
    const { tables } = await large.run({ ...QUICK, systems: ['mixed'], rows })
    assert.equal(tables.pop()?.title, 'Verdict')
    assert.equal(tables.length, rows.length)
    for (const { title, rows } of tables)
      for (const column of ['complete, s', 'CPU, s', 'datagrams'])
        assert.ok(Number(medianOf(rows[0][column])) > 0, `${title}: ${column}`)
  })

  test('a mixed cluster of pods is replaced', async () => {
    const { tables } = await large.run({ ...QUICK, systems: ['mixed'], rows: ['replace'] })
    assert.match(tables[1].title, /pod names and tags: all are replaced/)
    assert.ok(Number(medianOf(tables[1].rows[0]['complete, s'])) > 0)
  })

  test('a scenario that reaches its limit says so', async () => {
    const { tables } = await large.run({ ...QUICK, systems: ['Serf'], rows: ['isolated'], limitMs: 2_000 })
    assert.match(String(tables[1].rows[0]['complete, s']), /^>\d/)
  })

  test('the sweep measures a live cluster', async () => {
    const { tables } = await sweep.run({ ...QUICK, systems: ['Folkmoot'] })
    assert.ok(Number(medianOf(tables[0].rows[0]['crash, s'])) > 0)
  })
})

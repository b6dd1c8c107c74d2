/** The benchmarks of large clusters at a tiny size. They must measure something; the figures do not matter. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { LargeCluster } from '../../bench/large/large-cluster.ts'
import type { Pack } from '../../bench/large/pack.ts'
import { hasSerfLibrary } from '../../bench/pools/serf-library-process.ts'
import { large, largest } from '../../bench/sections/large-clusters.ts'
import { eventually } from '../helpers/eventually.ts'
import { withoutNamespaces } from '../helpers/networks/virtual-network.ts'
import { IS_CI } from '../helpers/scale.ts'

const QUICK = { size: 'quick', log: () => undefined } as const
const LIMIT_MS = 60_000
const withoutGo = hasSerfLibrary || IS_CI ? false : 'no Go library of Serf here'

describe('large clusters', { concurrency: true }, () => {
  test('a mixed cluster has a result in every row', { skip: withoutNamespaces || withoutGo }, async () => {
    const { tables } = await large.run({ ...QUICK, systems: ['mixed'] })
    const cells = new Map(tables.flatMap(({ rows }) => rows.map(({ what, mixed }) => [what, mixed])))
    assert.match(String(cells.get('one member detects the loss of all others')), /^over 3 s \(\d/)
    assert.equal(cells.get('gossip had ended'), 'yes')
    for (const [what, cell] of cells) {
      if (/all others|gossip had|false failures/.test(String(what))) continue
      assert.ok(typeof cell === 'number' && cell > 0, `${what}: ${cell}`)
    }
  })

  test('a cluster grows to each size', { skip: withoutNamespaces }, async () => {
    const { tables } = await largest.run({ ...QUICK, systems: ['Folkmoot'] })
    assert.deepEqual(
      tables[0].rows.map((row) => [row.members, row['gossip had ended']]),
      [
        ['8, Folkmoot', 'yes'],
        ['16, Folkmoot', 'yes'],
      ],
    )
  })

  test('a killed member is no false failure, but a starved one is', {
    skip: withoutNamespaces,
  }, async (t) => {
    const cluster = new LargeCluster()
    t.after(() => cluster.end())
    const [others, killed, starved] = await cluster.start([
      ['Folkmoot', 3],
      ['Folkmoot', 1],
      ['Folkmoot', 1],
    ])
    assert.equal((await cluster.form(cluster.packs, LIMIT_MS)).share, 1)
    // A busy machine can starve any member, so the test only looks for these two.
    const isFalseFailure = ({ members }: Pack) => cluster.takeFalseFailures().includes(members[0].number)
    cluster.takeFalseFailures()
    assert.equal((await cluster.crash(killed, [others], LIMIT_MS)).share, 1)
    assert.equal(isFalseFailure(killed), false)
    starved.signal('SIGSTOP')
    await eventually('a false failure', () => isFalseFailure(starved), { within: LIMIT_MS })
  })
})

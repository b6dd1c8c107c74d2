import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MemberFilter } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const CASES: readonly [MemberFilter, reports: number][] = [
  [{}, 1],
  [{ status: 'alive' }, 1],
  [{ ready: true }, 1],
  [{ ready: true, tags: { role: 'other' } }, 0],
]

for (const [filter, expected] of CASES) {
  test(`a message with the filter ${JSON.stringify(filter)} in a partition causes ${expected} reports`, async (t) => {
    const sim = await simulate({ seed: 1, nodes: 2 })
    t.after(() => sim.end())
    const [publisher, subscriber] = sim.nodes
    let reports = 0
    subscriber.cluster.on('messages-lost', () => reports++)
    subscriber.cluster.subscribe('news', () => undefined)
    sim.partition([publisher], [subscriber])
    await sim.until(() => publisher.cluster.member(subscriber.name)?.status === 'failed')
    await sim.settled(publisher.cluster.publish('news', 'lost', filter))
    sim.heal()
    await sim.until(() => sim.nodes.every(({ cluster }) => cluster.members({ status: 'alive' }).length === 2))
    await sim.advance('10s')
    assert.equal(reports, expected)
  })
}

/** A publisher that drains while its subscriber is unreachable is `done` only if all of its messages have arrived. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const JOBS = Array.from({ length: 200 }, (_, i) => `job ${i}`)
/** With these, no member is declared failed before the deadline of a drain. */
const PATIENT = { suspicionMult: 60 }

interface Partition {
  readonly nodes: number
  readonly isLinked: boolean
  /** From the start of the drain. Without it, the partition outlasts the publisher. */
  readonly healsAfterMs?: number
}

async function drainIn(t: TestContext, partition: Partition, options: ClusterOptions = {}) {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text), error() {} }
  const sim = await simulate({ nodes: partition.nodes, options: { ...options, logger } })
  t.after(() => sim.end())
  const [publisher, subscriber] = sim.nodes.map(({ cluster }) => cluster)
  const received: string[] = []
  subscriber.subscribe('jobs', ({ payload }) => void received.push(Buffer.from(payload).toString()))
  subscriber.subscribe('greeting', () => undefined)
  if (partition.isLinked) await sim.settled(publisher.publish('greeting'))
  await sim.advance('1s')
  sim.partition([sim.nodes[1]])
  for (const job of JOBS) await sim.settled(publisher.publish('jobs', job))
  if (partition.healsAfterMs !== undefined) setTimeout(() => sim.heal(), partition.healsAfterMs)
  const { how } = await sim.settled(publisher.drain())
  // The result may not rely on a later step of the publisher.
  sim.nodes[0].kill()
  await sim.advance('1s')
  return { how, received, warning: warnings.find((text) => text.startsWith('drain: the result')) }
}

for (const [nodes, isLinked] of [
  [2, true],
  [3, true],
  [3, false],
] as const)
  describe(`a drain among ${nodes} members, ${isLinked ? 'with' : 'without'} an open link`, () => {
    for (const [healsAfterMs, options] of [
      [500, {}],
      [3_000, {}],
      [8_000, PATIENT],
      [15_000, PATIENT],
    ] as const)
      test(`delivers everything if the partition heals after ${healsAfterMs} ms, before the subscriber has failed`, async (t) => {
        const result = await drainIn(t, { nodes, isLinked, healsAfterMs }, options)
        assert.deepEqual(result, { how: 'done', received: JOBS, warning: undefined })
      })

    for (const [until, options] of [
      ['the subscriber has failed', {}],
      ['the deadline', PATIENT],
    ] as const)
      test(`reports the loss if the partition lasts until ${until}`, async (t) => {
        const { how, received, warning } = await drainIn(t, { nodes, isLinked }, options)
        assert.deepEqual(received, [])
        assert.notEqual(how, 'done')
        assert.match(warning ?? '', /messages to "n2" may be missing/)
      })

    for (const [healsAfterMs, options] of [
      [4_500, {}],
      [5_500, {}],
      [7_000, {}],
      [19_900, PATIENT],
    ] as const)
      test(`delivers everything or reports a loss if the partition heals after ${healsAfterMs} ms`, async (t) => {
        const { how, received, warning } = await drainIn(t, { nodes, isLinked, healsAfterMs }, options)
        if (how === 'done') assert.deepEqual(received, JOBS)
        else assert.match(warning ?? '', /messages to "n2" may be missing/)
      })
  })

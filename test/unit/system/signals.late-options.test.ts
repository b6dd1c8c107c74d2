/** What `handleSignals()` passes to `drain()` after the application has changed its options. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Drained, DrainOptions } from '../../../src/cluster/drain.ts'
import { INTERNALS } from '../../../src/cluster/internals.ts'
import { handleSignals } from '../../../src/system/signals.ts'

const [until, other] = [() => 'first', () => 'other']

async function shutDown(drain: DrainOptions, change: () => unknown) {
  const seen: { options?: DrainOptions; warnings: string[] } = { warnings: [] }
  const cluster = {
    [INTERNALS]: { warn: (message: string) => seen.warnings.push(message) },
    async drain(options: DrainOptions): Promise<Drained> {
      seen.options = options
      return { how: 'done', error: undefined, isPublished: true, told: 0 }
    },
    leave: async () => undefined,
    shutdown: async () => undefined,
  }
  const { close } = handleSignals(cluster, { drain, signals: [] })
  change()
  await close()
  return seen
}

for (const [name, given, change, options] of [
  ['finds an until that was set later', { deadline: 5 }, { until, deadline: 6 }, { until, deadline: 5 }],
  ['finds the deadline that came with it', {}, { until, deadline: 6 }, { until, deadline: 6 }],
  ['keeps an until that was erased', { until }, { until: undefined }, { until }],
  ['keeps the options of an object that was reused', { until }, { until: other, deadline: 6 }, { until }],
] as const)
  test(name, async () => {
    const drain = { ...given }
    assert.deepEqual(await shutDown(drain, () => Object.assign(drain, change)), { options, warnings: [] })
  })

test('reads getters once, at the shutdown', async () => {
  const steps: string[] = []
  const drain = {
    get until() {
      steps.push('until')
      return until
    },
    get deadline() {
      steps.push('deadline')
      return 5
    },
  }
  assert.deepEqual((await shutDown(drain, () => steps.push('running'))).options, { until, deadline: 5 })
  assert.deepEqual(steps, ['running', 'until', 'deadline'])
})

test('drains and warns if a getter throws', async () => {
  const drain = {
    get until(): never {
      throw new Error('no server')
    },
  }
  const warnings = ['handleSignals: until is ignored: its getter threw: no server']
  assert.deepEqual(await shutDown(drain, () => undefined), { options: {}, warnings })
})

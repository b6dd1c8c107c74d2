import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Resync } from '../../../../src/cluster/event-types.ts'
import { ResyncCauses } from '../../../../src/cluster/events/resync.ts'

test('resync names up to 1,024 members, each once, and beyond that concerns any member', () => {
  const deferred: (() => void)[] = []
  const emitted: Resync[] = []
  const causes = new ResyncCauses({ defer: (task) => deferred.push(task) }, (event) => emitted.push(event))
  for (const count of [1_024, 1_025, 1]) {
    for (let i = 0; i < 2 * count; i++) causes.onEvent({ type: 'messages-lost', source: `n${i % count}` })
    deferred.shift()?.()
  }
  assert.deepEqual(
    emitted.map(({ members }) => members?.length),
    [1_024, undefined, 1],
  )
})

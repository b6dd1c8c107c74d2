import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoopMetrics } from '../../../../workers/runtime/loop-metrics.ts'

test('warns once that the process is short of CPU time, whatever the slow turns were for', (t) => {
  const lines: string[] = []
  const metrics = new LoopMetrics(
    () => ({}),
    (_level, text) => lines.push(text),
  )
  t.after(() => metrics.stop())
  metrics.onTurn(0, 54, { type: 'stream-connected' })
  metrics.onTurn(100, 200, { type: 'packet' })
  assert.equal(lines.length, 1)
  assert.match(lines[0], /^this process is short of CPU time/)
})

/**
 * Half an hour in which one member stays while hundreds come and go. The heap of the
 * program must level off.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { killAtExit } from '../../harness/processes/child-process.ts'
import { longTest } from '../helpers/long-test.ts'

const MINUTES = 30
/** In MiB, in the last ten minutes. */
const MOST_GROWTH = 1

longTest('keeps the heap of a busy program level', async () => {
  const program = join(import.meta.dirname, '..', 'helpers', 'programs', 'busy-hours.js')
  const child = spawn(process.execPath, ['--expose-gc', program, String(MINUTES)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  killAtExit(child)
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const [status] = await once(child, 'close')
  assert.equal(status, 0)
  const heaps = output
    .trim()
    .split('\n')
    .map((line): number => JSON.parse(line).heap)
  const growth = heaps[MINUTES] - heaps[MINUTES - 10]
  assert.ok(
    growth < MOST_GROWTH,
    `it grew by ${growth.toFixed(2)} MiB: ${heaps.map((heap) => heap.toFixed(1))}`,
  )
  return { growth, heaps }
})

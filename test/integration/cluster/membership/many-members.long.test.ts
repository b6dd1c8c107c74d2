/**
 * Many members in one process, and one member created many times: no memory, port or handle is left
 * behind. Each test runs in its own process. `SCALE=250` also finds a slow leak.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cycles } from '../../../support/cycles.ts'
import { IS_FULL_MATRIX, scaled } from '../../../support/scale.ts'

/** Runs a program until it ends by itself. */
async function ended(script: string, ...args: string[]): Promise<{ code: number | null; output: string }> {
  const file = fileURLToPath(new URL(`../../../support/programs/${script}.js`, import.meta.url))
  const child = spawn(process.execPath, ['--expose-gc', file, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      output += text
    })
  }
  const [code] = await once(child, 'exit')
  return { code, output }
}

test('runs 20 members in one process, and ends by itself', async () => {
  const { code, output } = await ended('twenty-members')
  assert.equal(code, 0, output)
  assert.match(output, /one view of 20[\s\S]*5 failed everywhere[\s\S]*all shut down/)
})

/** The heap that each life of a member may leave behind. Only hundreds of lives show it. */
const MAX_LEAK_MIB = 0.9 / 1024
const MIN_CYCLES_FOR_LEAK = 1_000

// The program fails by itself if the port stays taken or a handle stays open.
for (const threads of ['none', 'one', 'per-actor']) {
  for (const ending of ['leave', 'shutdown'] as const) {
    const count = scaled((IS_FULL_MATRIX ? 25 : 4) * (threads === 'none' ? 4 : 1))
    test(`frees its port after ${count} rounds of create() and ${ending}() (threads: ${threads})`, async () => {
      const { heapGrowth } = await cycles(threads, count, ending)
      if (count >= MIN_CYCLES_FOR_LEAK) assert.ok(heapGrowth < count * MAX_LEAK_MIB, `${heapGrowth} MiB more`)
    })
  }
}

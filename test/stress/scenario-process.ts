/**
 * The process that plays one scenario, in the namespace of a bridge or on loopback. It prints its
 * progress to standard error, sends the result to its parent, and ends with all that it started.
 */
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { SeededRandom } from '../../src/util/random.ts'
import { writeThreadMemoryTo } from '../support/processes/thread-memory.ts'
import { Machines, type Prepared } from './network.ts'
import { type SizeOrder, StressPool } from './pool.ts'
import { type ScenarioResult, scenarioResult } from './report.ts'
import { scenarioOf } from './scenarios/index.ts'

export interface PlayOrder extends Prepared {
  name: string
  seed: number
  /** How long the faults last, in milliseconds. */
  duration: number
  steps: number | undefined
  size: SizeOrder | undefined
  folder: string
  hasSerf: boolean
  build: string | undefined
}

async function play({ name, seed, ...order }: PlayOrder): Promise<ScenarioResult> {
  const startedAt = performance.now()
  writeThreadMemoryTo(join(order.folder, 'held'))
  const log = (line: string) =>
    console.error(`  ${name}, ${Math.round((performance.now() - startedAt) / 1000)} s: ${line}`)
  const pool = new StressPool({
    ...order,
    seed,
    log,
    machines: new Machines(order),
    random: new SeededRandom(seed),
  })
  try {
    await scenarioOf(name).play(pool)
  } catch (error) {
    const reason = error instanceof Error ? `${error.message} ${error.cause ?? ''}` : String(error)
    log(error instanceof Error ? (error.stack ?? reason) : reason)
    pool.record.check('it is played to its end', reason, 'not met')
  }
  const result = scenarioResult(name, seed, (performance.now() - startedAt) / 1000, pool.record)
  return { ...result, numbers: { ...result.numbers, 'load average': Math.round(loadavg()[0]) } }
}

process.once('message', async (order: PlayOrder) => {
  process.send?.(await play(order), () => process.exit())
})
process.once('disconnect', () => process.exit())

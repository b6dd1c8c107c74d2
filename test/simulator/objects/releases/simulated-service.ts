import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { memoryStorage, type Simulation, simulate } from 'folkmoot/simulator'
import { Service } from './service.ts'

export const MODES = ['in memory', 'stored'] as const
export type Mode = (typeof MODES)[number]

const IDLE_TIMEOUT_MS = 4_000
const POLL_MS = 250
const MAX_WAIT_MS = 40_000

export async function simulateService(
  t: TestContext,
  mode: Mode,
): Promise<{ service: Service; sim: Simulation }> {
  const log: string[] = []
  const note = (line: string): void => void log.push(line)
  let nextProgram = (_cluster: Cluster): void => undefined
  const sim = await simulate({
    nodes: 1,
    options: { logger: { debug() {}, info() {}, warn: note, error: note } },
    program: (cluster) => nextProgram(cluster),
  })
  t.after(() => sim.end())
  const processes = new Map<Cluster, { kill(): void }>()
  const service = new Service({
    log,
    setup: { storage: mode === 'stored' ? memoryStorage() : undefined, idleTimeout: IDLE_TIMEOUT_MS },
    async start(program) {
      nextProgram = program
      const [started] = await sim.start(1)
      processes.set(started.cluster, started)
      return started.cluster
    },
    end: (cluster) => processes.get(cluster)?.kill(),
    run: (work) => sim.settled(work),
    async until(what, holds) {
      for (let waitedMs = 0; !(await holds()); waitedMs += POLL_MS) {
        assert.ok(waitedMs < MAX_WAIT_MS, `not within ${MAX_WAIT_MS} ms: ${what}`)
        await sim.advance(POLL_MS)
      }
    },
  })
  return { service, sim }
}

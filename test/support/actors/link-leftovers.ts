/** Runs the check of `leftovers.ts` on the links of processes whose applications have stopped sending. */
import assert from 'node:assert/strict'
import type { Simulation } from 'folkmoot/simulator'
import type { LinkWorld } from '../link-world.ts'
import { OF_OPEN_LINKS } from './lasting-state.ts'
import { fieldsOf, watchLeftovers } from './leftovers.ts'

/** Idle links close after five minutes, and a job queue that remembers failures keeps them for as long again. */
const STAGES = [
  { limitMs: 3 * 60_000, ignored: OF_OPEN_LINKS },
  { limitMs: 20 * 60_000, ignored: new Set<string>() },
]

function componentOf(owner: object, field: string): object {
  const component = new Map(fieldsOf(owner)).get(field)
  assert.ok(typeof component === 'object' && component !== null, `${field} is not exposed`)
  return component
}

async function assertZero(links: [name: string, object][], advance: (ms: number) => Promise<unknown>) {
  const byName = new Map(links.map(([name, one]) => [`the messaging of ${name}`, one]))
  for (const rules of STAGES) {
    const watch = watchLeftovers(byName, rules)
    let step = watch.next()
    for (; !step.done; step = watch.next()) await advance(step.value)
    if (step.value !== undefined) assert.fail(step.value)
  }
}

export function assertLinksReturnToZero(sim: Simulation): Promise<void> {
  const running = sim.nodes.filter(({ isUp }) => isUp)
  return assertZero(
    running.map(({ name, cluster }) => [name, componentOf(componentOf(cluster, '#core'), 'links')]),
    (ms) => sim.advance(ms),
  )
}

export function assertWorldReturnsToZero(world: LinkWorld): Promise<void> {
  const processes = [...world.hosts.values()].flatMap((host) => host.processes)
  return assertZero(
    processes.map(({ host, processIndex, links }) => [`${host.name}.${processIndex}`, links]),
    (ms) => world.run(ms),
  )
}

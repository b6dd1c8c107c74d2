/** Counts the wrong entries in the member lists of a simulated cluster while it runs. */
import { isActive } from '../../src/gossip/table/protocol-rules.ts'
import { addSample, type Timeline } from '../../test/support/report/wrong-entries.ts'
import type { World } from '../../test/support/simulated/simulator.ts'
import { utf8 } from '../../test/support/text.ts'

export class WrongEntries {
  /** From the first change of the cluster's members, or else from the start. */
  timeline: Timeline = []
  readonly world: World
  readonly #membersAtRest: number
  #from: number
  #hasChanged = false

  constructor(world: World) {
    this.world = world
    this.#from = world.now
    this.#membersAtRest = world.nodes.length
  }

  /** Each member should list exactly the nodes that run, have joined and do not leave. */
  sample(): void {
    const { nodes, now } = this.world
    const tables = []
    const absentNames = []
    for (const { name, isUp, inside } of nodes) {
      const context = isUp ? inside?.gossip.context : undefined
      if (context?.self.phase === 'alive' && context.members.nodeCount > 1) tables.push(context.members)
      else absentNames.push(utf8(name))
    }
    if (!this.#hasChanged && tables.length !== this.#membersAtRest) {
      this.#hasChanged = true
      this.#from = now
      this.timeline = []
    }
    let wrong = 0
    for (const table of tables) {
      const stale = absentNames.filter((name) => {
        const row = table.find(name, 0, name.length)
        return row >= 0 && isActive(table.state[row])
      }).length
      const missing = tables.length - (table.aliveCount - stale)
      wrong += stale + missing
    }
    addSample(this.timeline, now - this.#from, wrong)
  }
}

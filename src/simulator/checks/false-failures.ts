/**
 * Counts `member-failed` events about healthy processes: these run, and datagrams pass between them
 * and most other running processes in both directions. Both must have been so for a while, since
 * the news of an earlier death or partition can still be on its way. Losses, blackouts, and
 * whatever happens to TCP are no excuse. The process that sees the event must be healthy too: one
 * that is cut off is right to miss the others.
 */
import type { Network } from '../network.ts'
import type { Transition } from '../node/application.ts'
import type { SimulatedNode } from '../node/node.ts'

/** Probe intervals for which a process must have been healthy. */
const HEALTHY_INTERVALS = 10

export class FalseFailures {
  readonly #network: Network
  readonly #now: () => number
  /** When each process was last ill. Infinity: it is. */
  readonly #illAt = new Map<SimulatedNode, number>()
  /** Events, and the members that they were about. */
  count = 0
  readonly members = new Set<string>()

  constructor(network: Network, now: () => number) {
    this.#network = network
    this.#now = now
  }

  /** Looks at all processes. Must be called after each fault and its end. */
  update(nodes: readonly SimulatedNode[], frozen: ReadonlySet<SimulatedNode>): void {
    const up = nodes.filter((node) => node.isUp && !frozen.has(node))
    for (const node of nodes) {
      const others = up.filter((other) => other !== node)
      const reached = others.filter((other) => this.#network.reaches(node, other))
      const isHealthy = up.includes(node) && !node.mayLeave && reached.length * 2 > others.length
      if (!isHealthy) this.#illAt.set(node, Number.POSITIVE_INFINITY)
      else if ((this.#illAt.get(node) ?? Number.POSITIVE_INFINITY) === Number.POSITIVE_INFINITY)
        this.#illAt.set(node, this.#now())
    }
  }

  see({ kind, observer, name, at, member }: Transition, nodes: readonly SimulatedNode[]): void {
    if (kind !== 'failed') return
    // Two processes with one name are a conflict, not a failure.
    const [subject, ...rivals] = nodes.filter((node) => node.isUp && node.name === name)
    if (subject === undefined || rivals.length > 0 || member?.address !== subject.ip) return
    // Of two with the observer's name, the others answer one alone. The other one is
    // right to miss them.
    const [witness, ...doubles] = nodes.filter((node) => node.isUp && node.name === observer)
    if (doubles.length > 0 || ![subject, witness].every((node) => this.#isHealthy(node, at))) return
    this.count += 1
    this.members.add(name)
  }

  #isHealthy(node: SimulatedNode, at: number): boolean {
    const illAt = this.#illAt.get(node) ?? Number.POSITIVE_INFINITY
    return at - illAt >= HEALTHY_INTERVALS * node.settings.probeInterval
  }
}

/**
 * Counts false positives: `member-failed` events about healthy processes. A process is healthy if
 * it runs, and datagrams pass in both directions between it and most other running processes. That
 * must have held for a while, since reports of an earlier death or partition can still be in
 * flight. Packet loss, blackouts and TCP faults are no excuse. The observing process must be
 * healthy too: a partitioned one is right to report the others.
 */
import type { Network } from '../../../../src/simulator/network.ts'
import type { Transition } from '../../../../src/simulator/node/application.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'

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

  /** Examines all processes. Call this after each fault and after its end. */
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
    // If two processes have the observer's name, the others respond to only one. The other is right
    // to report them.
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

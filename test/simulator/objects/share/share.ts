/**
 * A shared member in virtual time. Its processes have real clusters, and `HostState` makes the decisions of the
 * host process. The local sockets, the lifelines and the election are stand-ins, which do not notice a paused host.
 */
import type { SimulatedProcess, Simulation } from 'folkmoot/simulator'
import type { ToMainThread } from '../../../../src/mail/mail.ts'
import type { NodeShare } from '../../../../src/simulator/node/application.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import type { SeededRandom } from '../../../../src/util/random.ts'
import type { SimulatedHost } from './host.ts'
import { SharingProcess } from './process.ts'

export class SimulatedShare implements NodeShare {
  readonly random: SeededRandom
  declare world: World
  declare node: SimulatedNode
  /** The current host process, or the last one. */
  declare host: SimulatedHost
  /** By process ID. That of a crashed process stays until its crash is reported. */
  readonly lifelines = new Map<number, 'open' | 'crashed'>()
  /** The time that a process needs to start the actors after a crash. */
  takeOverMs = 0
  readonly #sim: Simulation
  readonly #processes: SimulatedProcess[] = []

  constructor(sim: Simulation, random: SeededRandom) {
    this.#sim = sim
    this.random = random
  }

  /** The running processes, oldest first. */
  get processes(): SimulatedProcess[] {
    return this.#processes.filter(({ isUp }) => isUp)
  }

  get hasProcess(): boolean {
    return this.node.isUp || [...this.lifelines.values()].includes('open')
  }

  get start(): NodeShare['start'] {
    return this.host.start
  }

  route(mail: ToMainThread, processIndex: number): boolean {
    return this.host.state.route(mail, processIndex)
  }

  /** Starts a process, and advances time until it runs its program. */
  async attach(): Promise<SimulatedProcess> {
    const create = (world: World): SharingProcess => {
      this.world = world
      this.node ??= Object.assign(world.add(), { share: this })
      return new SharingProcess(this)
    }
    const process = await this.#sim.startShared(create, { share: 'simulated' })
    this.#processes.push(process)
    return process
  }
}

import type { NetworkNode, SimulatedStream, StreamReceiver } from '../../../src/simulator/network.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { ChurningMembers, DIRECT_RECEIVERS, pingResponder } from '../../support/fake-members.ts'
import { claim } from '../../support/messages.ts'
import type { SimulatedNode, World } from '../../support/simulated/simulator.ts'

/** Fake members that join and leave a simulated cluster all the time. */
export class Visitors implements NetworkNode {
  readonly ip = '10.77.0.1'
  readonly port = 7946
  readonly isUp = true
  readonly #world: World
  readonly #nodes: readonly SimulatedNode[]
  readonly #members = new ChurningMembers('guest-', 'guest')
  readonly packet = pingResponder(
    (ack, ip, port): void => this.#world.network.send(this, ip, port, ack),
    this.#members.isRunning,
  )

  constructor(world: World, nodes: readonly SimulatedNode[]) {
    this.#world = world
    this.#nodes = nodes
    world.network.attach(this)
  }

  accept(stream: SimulatedStream): StreamReceiver {
    stream.destroy()
    return { data: () => undefined, closed: () => undefined }
  }

  /** One visitor joins or leaves, sometimes without a leave intent. */
  change(): void {
    const { faults, network } = this.#world
    const packet = this.#members.change(faults, this.ip, this.port)
    if (packet === undefined) return
    for (let i = 0; i < DIRECT_RECEIVERS; i++) {
      const to = this.#nodes[faults.below(this.#nodes.length)]
      if (to.isUp) network.send(this, to.ip, to.port, packet)
    }
  }

  suspect(name: string, to: SimulatedNode): void {
    const incarnation = 1 + this.#world.faults.below(3)
    this.#world.network.send(this, to.ip, to.port, claim(MESSAGE.suspect, name, incarnation, 'nobody'))
  }
}

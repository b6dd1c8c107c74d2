/** Members that join and leave a simulated cluster all the time. */

import type { NetworkNode, SimulatedStream, StreamReceiver } from '../../../src/simulator/network.ts'
import { Counters } from '../../../src/util/counters.ts'
import { makeCompound, PacketReader } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writeAlive, writeSuspect } from '../../../src/wire/messages/claim.ts'
import { readPing, writeAck } from '../../../src/wire/messages/pings.ts'
import { writeLeave } from '../../../src/wire/messages/user-events.ts'
import { Writer } from '../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../src/wire/tags.ts'
import type { SimulatedNode, World } from '../../harness/simulated/simulator.ts'
import { utf8 } from '../../harness/text.ts'

const VISITORS = 60
const SILENT = 8
const RECEIVERS = 3
const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)

/**
 * Simulated members at one address. Three real members are told of each change. They never gossip.
 */
export class Visitors implements NetworkNode {
  readonly ip = '10.77.0.1'
  readonly port = 7946
  readonly isUp = true
  readonly #world: World
  readonly #nodes: readonly SimulatedNode[]
  readonly #incarnations = new Uint32Array(VISITORS)
  readonly #here = new Set<number>()
  readonly #packetReader: PacketReader
  #from = { ip: '', port: 0 }
  #lamportTime = 1_000

  constructor(world: World, nodes: readonly SimulatedNode[]) {
    this.#world = world
    this.#nodes = nodes
    const framing = { compression: false, label: new Uint8Array(0) }
    this.#packetReader = new PacketReader(framing, new Counters(), (type, packet, start, end) => {
      const ping = type === MESSAGE.ping ? readPing(packet, start, end) : undefined
      const number = Number(new TextDecoder().decode(ping?.node).slice('guest-'.length))
      if (ping === undefined || !this.#here.has(number)) return
      world.network.send(this, this.#from.ip, this.#from.port, writeAck(ping.seqNo, null))
    })
    world.network.attach(this)
  }

  packet(bytes: Uint8Array, ip: string, port: number): void {
    this.#from = { ip, port }
    this.#packetReader.read(bytes)
  }

  accept(stream: SimulatedStream): StreamReceiver {
    stream.destroy()
    return { data: () => undefined, closed: () => undefined }
  }

  /** One visitor joins or leaves, sometimes without a leave intent. */
  change(): void {
    const { faults } = this.#world
    const number = faults.below(VISITORS)
    if (!this.#here.delete(number)) {
      this.#here.add(number)
      this.#incarnations[number] += 1
      this.#send(this.#alive(number))
    } else if (faults.below(SILENT) > 0) this.#send(this.#leave(number))
  }

  suspect(name: string, to: SimulatedNode): void {
    const writer = new Writer()
    const incarnation = 1 + this.#world.faults.below(3)
    writeSuspect(writer.reset(), MESSAGE.suspect, { incarnation, name: utf8(name), from: utf8('nobody') })
    this.#world.network.send(this, to.ip, to.port, writer.copy())
  }

  #alive(number: number): Uint8Array {
    const writer = new Writer()
    const { port } = this
    const place = { address: Uint8Array.of(10, 77, 0, 1), port, versions: VERSIONS }
    const incarnation = this.#incarnations[number]
    const meta = encodeTags({ role: 'guest' }, 5)
    writeAlive(writer.reset(), { incarnation, name: utf8(`guest-${number}`), meta, ...place })
    return writer.copy()
  }

  #leave(number: number): Uint8Array {
    this.#lamportTime += 1
    const name = utf8(`guest-${number}`)
    const intent = new Writer()
    intent.reset().byte(MESSAGE.user)
    writeLeave(intent, { lamportTime: this.#lamportTime, name, prune: false })
    const dead = new Writer()
    const incarnation = this.#incarnations[number]
    writeSuspect(dead.reset(), MESSAGE.dead, { incarnation, name, from: name })
    return makeCompound([intent.copy(), dead.copy()])
  }

  #send(packet: Uint8Array): void {
    for (let i = 0; i < RECEIVERS; i++) {
      const to = this.#nodes[this.#world.faults.below(this.#nodes.length)]
      if (to.isUp) this.#world.network.send(this, to.ip, to.port, packet)
    }
  }
}

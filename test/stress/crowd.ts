/** Thousands of members behind one socket, which announces them to one real member and answers for the live ones. */
import type { Socket } from 'node:dgram'
import { makeCompound } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { EVIDENCE, writeSuspect } from '../../src/wire/messages/claim.ts'
import { Writer } from '../../src/wire/msgpack/writer.ts'
import { respondingSocket } from '../support/fake-members.ts'
import { alive, ipv4Bytes, VERSIONS } from '../support/messages.ts'
import { utf8 } from '../support/text.ts'

const CLAIMS_PER_PACKET = 15

interface CrowdMember {
  readonly name: string
  status: 'alive' | 'failed'
  incarnation: number
}

/** With so many changes, a dead message without evidence would count only as a suspicion. */
function witnessedDeath(name: string, incarnation: number): Uint8Array {
  const writer = new Writer()
  const evidence = { kind: EVIDENCE.connection, witness: utf8('witness') }
  writeSuspect(writer.reset(), MESSAGE.dead, { incarnation, name: utf8(name), from: utf8('peer'), evidence })
  return writer.copy()
}

export class Crowd {
  readonly members: readonly CrowdMember[]
  readonly #socket: Socket
  readonly #own: { address: Uint8Array; port: number }
  readonly #target: string
  #claims: Uint8Array[] = []

  private constructor(members: readonly CrowdMember[], socket: Socket, target: string) {
    this.members = members
    this.#socket = socket
    const { address, port } = socket.address()
    this.#own = { address: ipv4Bytes(address), port }
    this.#target = target
  }

  /** `target` is the `ip:port` of the real member. */
  static async start(size: number, ownIp: string, target: string): Promise<Crowd> {
    const members = Array.from(
      { length: size },
      (_, i): CrowdMember => ({ name: `member-${i}`, status: 'alive', incarnation: 1 }),
    )
    const byName = new Map(members.map((member) => [member.name, member]))
    // Folkmoot does not believe a dead message about a member that answers its ping.
    const isRunning = (name: string) => byName.get(name)?.status === 'alive'
    return new Crowd(members, await respondingSocket(ownIp, 0, isRunning), target)
  }

  /** A live member fails, and a failed one returns. */
  change(member: CrowdMember): void {
    member.status = member.status === 'alive' ? 'failed' : 'alive'
    if (member.status === 'alive') member.incarnation += 1
    this.announce(member)
  }

  /** Adds the status of a member to the next packet. A failure counts only for a known member. */
  announce({ name, status, incarnation }: CrowdMember, { isKnown = true } = {}): void {
    const fields = {
      name: utf8(name),
      incarnation,
      ...this.#own,
      meta: new Uint8Array(0),
      versions: VERSIONS,
    }
    if (status === 'alive' || !isKnown) this.#claims.push(alive(fields))
    if (status === 'failed') this.#claims.push(witnessedDeath(name, incarnation))
    if (this.#claims.length >= CLAIMS_PER_PACKET) this.flush()
  }

  flush(): void {
    const [ip, port] = this.#target.split(':')
    if (this.#claims.length > 0) this.#socket.send(makeCompound(this.#claims), Number(port), ip)
    this.#claims = []
  }

  close(): void {
    this.#socket.close()
  }
}

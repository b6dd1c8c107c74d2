/** Thousands of members behind one socket, which announces them to one real member and answers its pings. */
import type { Socket } from 'node:dgram'
import { makeCompound } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { respondingSocket } from '../support/fake-members.ts'
import { alive, claim, ipv4Bytes, VERSIONS } from '../support/messages.ts'
import { utf8 } from '../support/text.ts'

const CLAIMS_PER_PACKET = 15

interface CrowdMember {
  readonly name: string
  status: 'alive' | 'failed'
  incarnation: number
}

export class Crowd {
  readonly members: readonly CrowdMember[]
  readonly #socket: Socket
  readonly #own: { address: Uint8Array; port: number }
  readonly #target: string
  #claims: Uint8Array[] = []

  private constructor(size: number, socket: Socket, target: string) {
    this.members = Array.from({ length: size }, (_, i) => ({
      name: `member-${i}`,
      status: 'alive',
      incarnation: 1,
    }))
    this.#socket = socket
    const { address, port } = socket.address()
    this.#own = { address: ipv4Bytes(address), port }
    this.#target = target
  }

  /** `target` is the `ip:port` of the real member. */
  static async start(size: number, ownIp: string, target: string): Promise<Crowd> {
    return new Crowd(size, await respondingSocket(ownIp, 0), target)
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
    if (status === 'failed') this.#claims.push(claim(MESSAGE.dead, name, incarnation, 'peer'))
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

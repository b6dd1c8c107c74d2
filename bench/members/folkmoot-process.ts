/** A Folkmoot member in its own process: an application with one listener. */
import type { Readable } from 'node:stream'
import type { ClusterOptions } from 'folkmoot'
import type { EmbeddedMember } from '../../test/support/measured/measured-member.ts'
import { BUNDLE, MemberHost } from '../../test/support/processes/member-host.ts'

/** The payload of every event that it sends. */
const PAYLOAD = 'x'.repeat(32)

export class FolkmootProcess implements EmbeddedMember {
  readonly kind = 'Folkmoot'
  readonly name: string
  readonly ip: string
  readonly port: number
  readonly #host: MemberHost

  private constructor(name: string, address: string, host: MemberHost) {
    const [ip, port] = address.split(':')
    this.name = name
    this.ip = ip
    this.port = Number(port)
    this.#host = host
  }

  /** `library`: another version of the package than this one. */
  static async start(
    name: string,
    options: Partial<ClusterOptions> = {},
    library?: URL,
  ): Promise<FolkmootProcess> {
    const host = await MemberHost.start(
      () => undefined,
      '',
      [],
      library?.href ?? process.env.FOLKMOOT_LIBRARY ?? BUNDLE,
    )
    const address = await host.call('start', { bind: '127.0.0.1:0', ...options, nodeName: name }, 'errors')
    return new FolkmootProcess(name, address, host)
  }

  get pid(): number {
    return this.#host.pid
  }

  /** Its standard output, with its events after `printEvents()`. */
  get output(): Readable {
    return this.#host.output
  }

  join(address: string): Promise<void> {
    return this.#host.call('join', this.name, [address])
  }

  members(): Promise<number> {
    return this.#host.call('memberCount', this.name)
  }

  async received(): Promise<number> {
    return (await this.#host.call('eventCounts', this.name)).received
  }

  printEvents(): Promise<void> {
    return this.#host.call('printEvents', this.name)
  }

  userEvent(name: string): Promise<void> {
    return this.#host.call('userEvent', this.name, name, PAYLOAD)
  }

  setTags(version: string): Promise<void> {
    return this.#host.call('setTags', this.name, { version })
  }

  /** Asks all members. Resolves with the milliseconds until the last response. */
  query(name: string): Promise<number> {
    return this.#host.call('timeQuery', this.name, name)
  }

  send(events: number): Promise<void> {
    return this.#host.call('sendEvents', this.name, events)
  }

  async stop(): Promise<void> {
    await this.#host.call('end', this.name, 'shutdown')
    await this.#host.end()
  }

  /** Kills the process, as a crash would end it. */
  kill(): Promise<void> {
    return this.#host.kill()
  }
}

/**
 * Finds members on the local network by multicast DNS, like `serf agent -discover`. It queries once
 * a minute, and joins the members that answer. It is disabled by default.
 */

import { MdnsService } from '../../../workers/network/mdns.ts'
import type { Agent } from '../agent.ts'
import { joinCluster } from '../commands/cluster-commands.ts'
import type { AgentConfig } from '../config/config.ts'

const POLL_INTERVAL_MS = 60_000
/** Milliseconds between the last answer and the join. */
const JOIN_DELAY_MS = 100
const MAX_JOINED_ADDRESSES = 10_000

export class MdnsDiscovery {
  readonly #agent: Agent
  readonly #replay: boolean
  readonly #handled = new Set<string>()
  readonly #found = new Set<string>()
  #service: MdnsService | undefined
  #poll: NodeJS.Timeout | undefined
  #quiet: NodeJS.Timeout | undefined

  private constructor(agent: Agent, replay: boolean) {
    this.#agent = agent
    this.#replay = replay
  }

  /** Rejects if the interface is unknown, or its sockets cannot be opened. */
  static async start({ discover: name, mdns, replay }: AgentConfig, agent: Agent): Promise<MdnsDiscovery> {
    const discovery = new MdnsDiscovery(agent, replay)
    const service = await MdnsService.open(
      { name, ...mdns },
      {
        member: () => agent.cluster.localMember(),
        found: (address) => discovery.#onFound(address),
        failed: (error) => agent.log('ERR', `agent.mdns: ${error.message}`),
      },
    )
    discovery.#service = service
    if (mdns.interface !== '')
      agent.log('INFO', `agent: Starting mDNS listener on interface ${mdns.interface}`)
    discovery.#ask()
    return discovery
  }

  async close(): Promise<void> {
    clearTimeout(this.#poll)
    clearTimeout(this.#quiet)
    await this.#service?.close()
  }

  #ask(): void {
    this.#poll = setTimeout(() => this.#ask(), POLL_INTERVAL_MS).unref()
    this.#service?.ask((error) =>
      this.#agent.log('ERR', `agent.mdns: Failed to poll for new hosts: ${error.message}`),
    )
  }

  #onFound(address: string): void {
    if (this.#handled.has(address) || this.#handled.size >= MAX_JOINED_ADDRESSES) return
    this.#found.add(address)
    clearTimeout(this.#quiet)
    this.#quiet = setTimeout(() => void this.#join(), JOIN_DELAY_MS)
  }

  async #join(): Promise<void> {
    const addresses = [...this.#found]
    this.#found.clear()
    for (const address of addresses) this.#handled.add(address)
    const { joined, error } = await joinCluster(this.#agent, { existing: addresses, replay: this.#replay })
    if (joined > 0) this.#agent.log('INFO', `agent.mdns: Joined ${joined} hosts`)
    else this.#agent.log('ERR', `agent.mdns: Failed to join: ${error}`)
  }
}

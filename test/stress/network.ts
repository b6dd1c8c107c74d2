/**
 * Where the members of a stress run are: in network namespaces with a firewall between them if
 * there is root, or else on loopback. The process of the scenario is on the bridge, so that it
 * reaches all members whatever the firewall drops.
 */
import { spawnSync } from 'node:child_process'
import { freshIp } from '../support/networks/addresses.ts'
import { type FirewallRule, type Machine, nftRules } from '../support/networks/virtual-network.ts'

/** Machines that were made beforehand. */
export interface Prepared {
  /** Address of the scenario's process, or an empty text on loopback. */
  own: string
  machines: readonly Machine[]
}

export class Machines {
  /** Address for sockets of this process. */
  readonly own: string
  readonly #machines: readonly Machine[]
  readonly #rules = new Map<string, readonly FirewallRule[]>()
  #taken = 0

  constructor({ own, machines }: Prepared) {
    this.own = own === '' ? freshIp() : own
    this.#machines = machines
  }

  get hasFirewall(): boolean {
    return this.#machines.length > 0
  }

  next(): Machine {
    if (!this.hasFirewall) return { namespace: '', ip: freshIp() }
    const machine = this.#machines.at(this.#taken)
    if (machine === undefined) throw new Error(`there are only ${this.#machines.length} machines`)
    this.#taken += 1
    return machine
  }

  /** Drops these packets from now on. They replace what `cause` dropped before; no rules end it. */
  drop(cause: string, rules: readonly FirewallRule[]): void {
    if (rules.length > 0) this.#rules.set(cause, rules)
    else this.#rules.delete(cause)
    const input = nftRules([...this.#rules.values()].flat())
    const { status, stderr } = spawnSync('nft', ['-f', '-'], { input, encoding: 'utf8' })
    if (status !== 0) throw new Error(`nft: ${stderr}`)
  }
}

/** Drops everything between two groups, in both directions. */
export function between(some: readonly Machine[], others: readonly Machine[]): FirewallRule[] {
  return some.flatMap((one) =>
    others.flatMap((other) => [
      { from: one, to: other },
      { from: other, to: one },
    ]),
  )
}

/** Networks of namespaces, with a firewall between them. All are removed after the test. */
import {
  hasNamespaces,
  inNamespace,
  type Machine,
  NetworkNamespace,
  run,
  type Scope,
  works,
} from '../processes/namespaces.ts'
import { IS_CI } from '../scale.ts'

export { hasNamespaces, inNamespace, type Machine, NetworkNamespace, type Scope }

/** Whether firewalls can be used as well. */
export const hasFirewalls = works('nft', '--version') && hasNamespaces()
const MISSING = 'no root, `ip netns` or `nft` here'

/** For the option `skip` of a test. In CI nothing is skipped, so that the test fails there. */
export const withoutNamespaces: string | false =
  hasFirewalls || IS_CI ? false : `${MISSING}: the tests in real networks were SKIPPED`

/** Two connected namespaces without addresses. */
export function pair(t: Scope, options: { ipv6?: boolean } = {}): [NetworkNamespace, NetworkNamespace] {
  const [one, two] = [new NetworkNamespace(t, options), new NetworkNamespace(t, options)]
  one.connect(two)
  return [one, two]
}

/** The packets that the firewall drops. They must match every given field. */
export interface FirewallRule {
  from?: Machine
  to?: Machine
  /** Both if it is missing. */
  protocol?: 'udp' | 'tcp'
  /** With `tcp`: only the connections that have this port at either end. */
  port?: number
  /** The percentage of these packets, chosen at random; 100 if it is missing. */
  share?: number
}

/**
 * Namespaces with one address each on a common bridge, and a firewall on that bridge.
 * There packets are lost on the way. In the namespace of a member, the system would report
 * the loss to the sender.
 */
export class VirtualNetwork {
  /** The bridge. It reaches all members, whatever the firewall drops between them. */
  readonly bridge: NetworkNamespace
  readonly #t: Scope
  readonly #prefix: string
  #members = 0

  /** Addresses begin with `prefix`, and count from `.1`. */
  constructor(t: Scope, prefix = '10.77.0') {
    if (!hasFirewalls) throw new Error(MISSING)
    this.#t = t
    this.#prefix = prefix
    this.bridge = new NetworkNamespace(t, { ip: `${prefix}.254` })
    this.bridge.configure(`link add br0 type bridge; link set br0 up; addr add ${this.bridge.ip}/24 dev br0`)
  }

  add(): NetworkNamespace {
    this.#members += 1
    const port = `port${this.#members}`
    const added = new NetworkNamespace(this.#t, { ip: `${this.#prefix}.${this.#members}` })
    this.bridge.configure(`link add ${port} type veth peer name eth0 netns ${added.namespace}`)
    added.configure(`addr add ${added.ip}/24 dev eth0; link set eth0 up`)
    this.bridge.configure(`link set ${port} master br0; link set ${port} up`)
    return added
  }

  /**
   * Adds a namespace with a default route. An agent that is bound to all addresses advertises the
   * address of that route.
   */
  addRouted(): NetworkNamespace {
    const added = this.add()
    added.configure(`route add default via ${this.bridge.ip}`)
    return added
  }

  /** Drops only these packets from now on. */
  drop(...rules: FirewallRule[]): void {
    run('ip', [...inNamespace(this.bridge.namespace).slice(1), 'nft', '-f', '-'], nftRules(rules))
  }
}

/** The input for `nft` in the namespace of the bridge, so that it drops only these packets. */
export function nftRules(rules: readonly FirewallRule[]): string {
  const ends = rules.flatMap((rule) =>
    (rule.port === undefined ? [''] : ['sport', 'dport']).map((end) => ({ ...rule, end })),
  )
  const lines = ends.map(({ from, to, protocol, port, end, share = 100 }) =>
    [
      'ether type ip',
      from && `ip saddr ${from.ip}`,
      to && `ip daddr ${to.ip}`,
      protocol ? `meta l4proto ${protocol}` : 'meta l4proto { tcp, udp }',
      end && `tcp ${end} ${port}`,
      share < 100 && `numgen random mod 100 < ${share}`,
      'drop',
    ]
      .filter(Boolean)
      .join(' '),
  )
  const chain = ['chain f {', 'type filter hook forward priority 0', ...lines, '}'].join('\n')
  return `table bridge f\ndelete table bridge f\ntable bridge f {\n${chain}\n}\n`
}

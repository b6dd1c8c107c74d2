/** The option `discover`. */
import { InvalidOption } from '../errors/errors.ts'

export interface DiscoverOptions {
  /** The name of the cluster, as `-discover` of an agent. */
  name: string
  /** The network interface. Default all. */
  interface?: string
}

export interface DiscoveryOption {
  /**
   * The name of a cluster on the local network, which this member finds and joins by multicast DNS.
   * Agents with `-discover` of the same name are found too, and find this member. Give all members
   * the same `label` or key, since everybody on the network can answer. Default none.
   */
  discover?: string | DiscoverOptions
}

export type DiscoverySettings = Required<DiscoverOptions>

/** A part of a name in DNS has 63 bytes, of which Serf takes six. */
const MAX_NAME_BYTES = 57

export function checkDiscover(value: unknown): DiscoverySettings | undefined {
  if (value === undefined) return undefined
  const bound = `the name of a cluster, of 1 to ${MAX_NAME_BYTES} bytes, or an object with name and interface`
  const wanted = typeof value === 'string' ? { name: value } : value
  if (typeof wanted !== 'object' || wanted === null) throw new InvalidOption('discover', value, bound)
  const {
    name,
    interface: interfaceName = '',
    ...others
  } = { name: undefined, interface: undefined, ...wanted }
  const isName = typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= MAX_NAME_BYTES
  if (!isName || typeof interfaceName !== 'string' || Object.keys(others).length > 0)
    throw new InvalidOption('discover', value, bound)
  return { name, interface: interfaceName }
}

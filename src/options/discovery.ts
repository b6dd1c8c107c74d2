/** The option `discover`. */

import { InvalidOption } from '../errors/errors.ts'
import type { Completed } from '../util/optional.ts'

export interface DiscoverOptions {
  /** The name of the cluster, as `-discover` of an agent. */
  name: string
  /** The network interface. Default all. */
  interface?: string | undefined
}

export interface DiscoveryOption {
  /**
   * Finds and joins the cluster of this name on the local network by multicast DNS, including
   * agents with the same `-discover`. Anyone on the network can respond, so also set a `label` or
   * keys.
   *
   * It uses all interfaces by default, and needs no default route.
   */
  discover?: string | DiscoverOptions | undefined
}

export type DiscoverySettings = Completed<DiscoverOptions>

/** A part of a name in DNS has 63 bytes, of which Serf takes six. */
const MAX_NAME_BYTES = 57

export function validateDiscover(value: unknown): DiscoverySettings | undefined {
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

/** The two encodings of an IPv4 address, which memberlist treats as different addresses. */
import { isUnspecified } from '../../options/addresses.ts'
import type { Settings } from '../../options/options.ts'
import { isMapped } from '../../wire/address.ts'

/** In 4 bytes, or IPv4-mapped in 16. */
export type Ipv4Form = 'short' | 'long'
const MAPPED_PREFIX = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255)

/**
 * memberlist encodes an auto-detected address in 16 bytes, and a configured one in 4. This node
 * does the same, so that it can replace a Serf agent with the same configuration, and vice versa.
 */
export function ipv4FormOf({ bindIp, advertiseIp }: Pick<Settings, 'bindIp' | 'advertiseIp'>): Ipv4Form {
  const isFound = advertiseIp === '' || advertiseIp === 'auto'
  return isFound && isUnspecified(bindIp) ? 'long' : 'short'
}

export function writtenAs(form: Ipv4Form, address: Uint8Array): Uint8Array {
  const isMappedIpv4 = address.length === 16 && isMapped(address)
  if (form === 'short') return isMappedIpv4 ? address.slice(MAPPED_PREFIX.length) : address
  return address.length === 4 ? Uint8Array.of(...MAPPED_PREFIX, ...address) : address
}

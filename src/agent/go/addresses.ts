/** `host:port` as Go's `net` package parses it, with the same errors. */
import { formatAddress, parseAddress } from '../../wire/address.ts'

/** An invalid address. The message is Go's, without the operation. */
export class AddressError extends Error {
  override readonly name = 'AddressError'
}

export interface HostPort {
  /** An IP address or a name, without brackets. Empty for all addresses. */
  host: string
  port: number
}

/** Parses `host:port`. The port is required. Throws AddressError. */
export function splitHostPort(address: string): HostPort {
  const isPortAlone = address.startsWith(':')
  const parsed = parseAddress(isPortAlone ? `0.0.0.0${address}` : address)
  if (parsed !== undefined && parsed.nodeName === '') {
    if (parsed.port !== undefined)
      return { host: isPortAlone ? '' : parsed.ip || parsed.host, port: parsed.port }
    const isBare = parsed.host.includes(':') && !address.startsWith('[')
    throw new AddressError(`address ${address}: ${isBare ? 'too many colons' : 'missing port'} in address`)
  }
  const colon = address.lastIndexOf(':')
  const port = address.slice(colon + 1)
  if (colon < 0) throw new AddressError(`address ${address}: missing port in address`)
  if (!/^\d+$/.test(port)) throw new AddressError(`address tcp/${port}: unknown port`)
  if (Number(port) > 65_535) throw new AddressError(`address ${port}: invalid port`)
  throw new AddressError(`lookup ${address.slice(0, colon)}: no such host`)
}

export function joinHostPort({ host, port }: HostPort): string {
  return formatAddress(host, port)
}

/**
 * Adds a port to an address without one. An invalid address is returned unchanged, so that
 * an error can name it.
 */
export function withPort(address: string, port: number): string {
  const parsed = parseAddress(address)
  if (parsed === undefined) return address.includes(':') ? address : `${address}:${port}`
  return parsed.port === undefined ? formatAddress(parsed.ip || parsed.host, port) : address
}

/** The address of an agent, as people type it. */
import { InvalidOption } from '../../errors/errors.ts'
import { isUnspecified } from '../../options/addresses.ts'
import { parseAddress } from '../../wire/address.ts'

/** A socket file or named pipe, or a host and its port. */
export type AgentAddress = { readonly path: string } | { readonly host: string; readonly port: number }

const DEFAULT_PORT = 7373
const LOOPBACK = '127.0.0.1'
const EXPECTED = 'host[:port], the path of a socket as /run/serf.sock, or a named pipe'

/**
 * Parses an address. Throws InvalidOption.
 *
 *     10.0.0.1:7373, localhost, [::1]:7373, ::1, :7373     a host, with port 7373 if none is given
 *     /run/serf.sock, ./serf.sock, unix:/run/serf.sock     a socket file
 *     \\.\pipe\serf, //./pipe/serf                         a named pipe of Windows
 */
export function parseAgentAddress(address: unknown): AgentAddress {
  if (typeof address !== 'string') throw new InvalidOption('address', address, EXPECTED)
  const text = address.trim().replace(/^tcp:(\/\/)?/i, '')
  const path = /^unix:/i.test(text) ? text.slice(5).replace(/^\/\/(?=\/)/, '') : text
  if (path !== text || (/[/\\]/.test(text) && !text.includes('://'))) {
    if (path === '' || path.includes('\0')) throw new InvalidOption('address', address, EXPECTED)
    return { path }
  }
  const parsed = parseAddress(text.startsWith(':') && !text.startsWith('::') ? `${LOOPBACK}${text}` : text)
  if (parsed === undefined) throw new InvalidOption('address', address, EXPECTED)
  return { host: parsed.ip || parsed.host, port: parsed.port ?? DEFAULT_PORT }
}

/** The same for a client. */
export function addressToDial(address: unknown): AgentAddress {
  const parsed = parseAgentAddress(address)
  if ('path' in parsed) return parsed
  const { host, port } = parsed
  if (port === 0) throw new InvalidOption('address', address, EXPECTED)
  // The setting of an agent that listens on all addresses is often copied.
  return isUnspecified(host) ? { host: host === '::' ? '::1' : LOOPBACK, port } : parsed
}

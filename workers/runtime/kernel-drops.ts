/**
 * Counts packets that the kernel dropped because the UDP receive buffer was full. Linux reports
 * them in `/proc/net/udp`. Gossip reads that file, so that the detector stays free for pings. The
 * read is synchronous, because the application may have saturated libuv's thread pool.
 *
 *       sl  local_address rem_address   st ... inode ref pointer drops
 *     1234: 0100007F:1F0A 00000000:0000 07 ... 48231 2 0000000 17
 */
import { readFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { endianness } from 'node:os'
import { parseIp } from '../../src/wire/address.ts'

const WORD_BYTES = 4

/**
 * The packets dropped so far for the socket bound to this address; undefined if the system does not
 * count them.
 */
export function kernelDrops(ip: string, port: number): number | undefined {
  let table: string
  try {
    table = readFileSync(isIPv6(ip) ? '/proc/net/udp6' : '/proc/net/udp', 'latin1')
  } catch {
    return undefined
  }
  return dropsIn(table, ip, port)
}

/** Extracts the count from the table. */
export function dropsIn(table: string, ip: string, port: number): number | undefined {
  const address = `${hexOf(ip)}:${port.toString(16).toUpperCase().padStart(4, '0')}`
  let drops: number | undefined
  for (const line of table.split('\n').slice(1)) {
    const columns = line.trim().split(/\s+/)
    if (columns[1] === address) drops = (drops ?? 0) + Number(columns[columns.length - 1])
  }
  return drops
}

/** Formats an address as in the table: 32-bit groups in host byte order. */
function hexOf(ip: string): string {
  const bytes = Buffer.from(parseIp(ip.split('%')[0]) ?? [])
  if (endianness() === 'LE') {
    for (let word = 0; word < bytes.length; word += WORD_BYTES)
      bytes.subarray(word, word + WORD_BYTES).reverse()
  }
  return bytes.toString('hex').toUpperCase()
}

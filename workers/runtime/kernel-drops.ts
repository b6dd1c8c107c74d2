/**
 * Packets that the kernel dropped because the receive buffer of the UDP socket was full. Linux
 * counts them in `/proc/net/udp`. Gossip reads that file, so that the detector can answer pings
 * meanwhile. It is read synchronously, since the application may have filled libuv's thread pool.
 *
 *       sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops
 *     1234: 0100007F:1F0A 00000000:0000 07 00000000:00000000 00:00000000 00000000     0        0 48231 2 0000000 17
 */
import { readFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { endianness } from 'node:os'
import { parseIp } from '../../src/wire/address.ts'

const WORD_BYTES = 4

/**
 * Number of packets dropped so far for the socket that is bound to this IP address; undefined if
 * the system does not count them.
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

/** The number in the text of the table. */
export function dropsIn(table: string, ip: string, port: number): number | undefined {
  const address = `${hexOf(ip)}:${port.toString(16).toUpperCase().padStart(4, '0')}`
  let drops: number | undefined
  for (const line of table.split('\n').slice(1)) {
    const columns = line.trim().split(/\s+/)
    if (columns[1] === address) drops = (drops ?? 0) + Number(columns[columns.length - 1])
  }
  return drops
}

/** The address as in the table: 32-bit groups, each in the byte order of the machine. */
function hexOf(ip: string): string {
  const bytes = Buffer.from(parseIp(ip.split('%')[0]) ?? [])
  if (endianness() === 'LE') {
    for (let word = 0; word < bytes.length; word += WORD_BYTES)
      bytes.subarray(word, word + WORD_BYTES).reverse()
  }
  return bytes.toString('hex').toUpperCase()
}

/** Loopback addresses and ports that no other test uses. */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * Ports that no system chooses by itself. One that the system has chosen could go to any other
 * socket before the test binds it.
 */
const PORTS = { first: 20_000, count: 12_000 }

let last = 0
/** Processes begin at different ports, since they share 127.0.0.1. */
let lastPort = randomInt(PORTS.count)

/**
 * A loopback address that only this process uses, so that test files can run side by side. macOS
 * has only 127.0.0.1, so tests that run there must not use fixed ports.
 */
export function freshIp(): string {
  if (process.platform === 'darwin') return '127.0.0.1'
  last += 1
  return `127.${1 + ((process.pid >> 8) % 250)}.${process.pid & 255}.${last}`
}

/** A port that is free on `ip` for TCP and UDP, and that this process has not been given before. */
export async function freePort(ip: string): Promise<number> {
  for (let attempt = 0; attempt < 10; attempt++) {
    lastPort = (lastPort + 1) % PORTS.count
    const port = PORTS.first + lastPort
    if (await isFree(ip, port)) return port
  }
  throw new Error(`no port is free on ${ip} for both TCP and UDP`)
}

async function isFree(ip: string, port: number): Promise<boolean> {
  const server = createServer().listen(port, ip)
  const socket = createSocket('udp4').bind(port, ip)
  const bound = await Promise.allSettled([once(server, 'listening'), once(socket, 'listening')])
  await new Promise<void>((resolve) => socket.close(() => resolve()))
  await new Promise<void>((resolve) => server.close(() => resolve()))
  return bound.every(({ status }) => status === 'fulfilled')
}

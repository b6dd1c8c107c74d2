/**
 * Helpers for tests with malformed input: a UDP socket, a TCP stream, and a check that a
 * member still answers.
 */
import { createSocket } from 'node:dgram'
import { connect } from 'node:net'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from './eventually.ts'
import { freshIp } from './networks/addresses.ts'
import { fromHex, inputVectors } from './vectors.ts'

export interface Endpoint {
  address: string
  port: number
}

/** On 127.0.0.1, a listener can get a port that the member of another test still probes. */
const LISTENER_IP = freshIp()

/** A UDP socket that keeps all packets that it receives. */
export async function listener(t: TestContext) {
  const socket = createSocket('udp4')
  await new Promise<void>((resolve) => socket.bind(0, LISTENER_IP, resolve))
  t.after(() => socket.close())
  const received: Buffer[] = []
  socket.on('message', (bytes) => received.push(bytes))
  return { socket, received }
}

/**
 * Sends bytes over a stream. Returns what came back until the peer closed it, and whether
 * it did so in time.
 */
export async function ask(
  { address, port }: Endpoint,
  bytes: Uint8Array,
  timeout = 20_000,
): Promise<{ answer: Buffer; isClosed: boolean }> {
  const socket = connect({ host: address, port })
  const answer: Buffer[] = []
  socket.on('data', (data) => answer.push(data))
  socket.on('error', () => undefined)
  await new Promise((resolve) => socket.once('connect', resolve))
  if (bytes.length > 0) socket.write(bytes)
  const timer = new AbortController()
  const isClosed = await Promise.race([
    new Promise<boolean>((resolve) => socket.once('close', () => resolve(true))),
    new Promise<boolean>((resolve) => socket.once('end', () => resolve(true))),
    sleep(timeout, false, { signal: timer.signal }).catch(() => false),
  ])
  timer.abort()
  socket.destroy()
  return { answer: Buffer.concat(answer), isClosed }
}

export async function until(condition: () => boolean | Promise<boolean>, what: string): Promise<number> {
  const startedAt = performance.now()
  await eventually(what, condition, { within: 30_000, every: 20 })
  return performance.now() - startedAt
}

/** Sends a ping repeatedly until it is answered. The first recorded input is a ping for `alpha`. */
export async function assertAnswersPing(t: TestContext, { address, port }: Endpoint): Promise<void> {
  const { socket, received } = await listener(t)
  let tries = 0
  await until(() => {
    if (tries++ % 25 === 0) socket.send(fromHex(inputVectors[0].hex), port, address)
    return received.length > 0
  }, 'a ping is answered')
}

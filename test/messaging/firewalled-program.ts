/** Keeps a link busy until its dial of the direct port 7950 has ended, and prints what it has seen. */
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { Cluster } from 'folkmoot'
import { addressOf, LOAD_TOLERANT } from '../support/local.ts'

const log: string[] = []
const logger = {
  debug() {},
  info() {},
  warn: (line: string) => log.push(line),
  error: (line: string) => log.push(line),
}
const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'one', directPort: 7950, logger } as const
const [caller, receiver] = await Promise.all(
  ['a', 'b'].map((nodeName) => Cluster.create({ ...options, nodeName })),
)
receiver.subscribe('echo', ({ payload }) => payload)
await caller.join([addressOf(receiver)])

let dials = 0
subscribe('net.client.socket', (message) => {
  const { socket } = message as { socket: Socket }
  let hasConnected = false
  socket.once('connect', () => (hasConnected = true)).once('close', () => (dials += hasConnected ? 0 : 1))
})
while (dials === 0) {
  await caller.request('b', 'echo', 'text')
  await new Promise((resolve) => setTimeout(resolve, 5))
}
console.log(
  JSON.stringify({
    paths: caller.links().map(({ path }) => path),
    dials,
    log: log.filter((line) => /link|port/.test(line)),
  }),
)
await Promise.all([caller.shutdown(), receiver.shutdown()])

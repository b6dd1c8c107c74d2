/** Warms up a link that cannot reach the direct port 7950, then keeps it busy, and prints what it has seen. */
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { Cluster } from 'folkmoot'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'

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
const linkLog = () => log.filter((line) => /link|port/.test(line))
await caller.warmUp({ timeout: 120_000 })
await eventually('the end of the dial', () => dials > 0)
await caller.warmUp({ timeout: 120_000 })
const afterWarmUp = linkLog()
for (let i = 0; i < 500; i++) await caller.request('b', 'echo', 'text', { timeout: 120_000 })
const findings = await diagnose(caller, Date.now)
console.log(
  JSON.stringify({
    paths: caller.links().map(({ path }) => path),
    dials,
    afterWarmUp,
    log: linkLog(),
    findings: findings.filter(({ text }) => text.includes('cannot move')),
  }),
)
await Promise.all([caller.shutdown(), receiver.shutdown()])

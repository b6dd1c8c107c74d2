/** The start times of the bundled agent and command line, and the exit time after a shutdown. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HANDSHAKE, REQUEST_HEADER } from '../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../src/agent/rpc/writer.ts'
import { isRunning, kill, killAtExit } from '../../test/harness/processes/child-process.ts'
import { aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { spreadOf } from '../../test/harness/report/statistics.ts'

const LIB = new URL('../../../lib/', import.meta.url)
const CLI = fileURLToPath(new URL('folkmoot.js', LIB))
const MEMBER = `const { Cluster } = await import('${new URL('index.js', LIB)}')
await (await Cluster.create({ bind: '127.0.0.1:0' })).shutdown()
console.log('done')`

/** Starts Node.js, and returns the milliseconds until `until` resolves. */
async function timed(
  args: readonly string[],
  until: (child: ChildProcess) => Promise<unknown>,
): Promise<number> {
  const startedAt = performance.now()
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  killAtExit(child)
  try {
    await until(child)
    return performance.now() - startedAt
  } finally {
    await kill(child)
  }
}

function firstOutput({ stdout, stderr }: ChildProcess): Promise<unknown> {
  return Promise.race([stdout, stderr].map((stream) => stream && once(stream, 'data')))
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

async function handshake(agent: ChildProcess, port: number): Promise<void> {
  const request = new RpcWriter()
  REQUEST_HEADER.write(request, { command: 'handshake', seq: 1 })
  HANDSHAKE.write(request, 1)
  while (isRunning(agent)) {
    const socket = connect(port, '127.0.0.1')
    socket.write(request.copy())
    const hasResponded = await once(socket, 'data').then(Boolean, () => false)
    socket.destroy()
    if (hasResponded) return
    await sleep(2)
  }
  throw new Error('the agent exited before it responded')
}

async function timedAgent(until: (child: ChildProcess, port: number) => Promise<unknown>): Promise<number> {
  const port = await freePort()
  const args = [CLI, 'agent', `-bind=127.0.0.1:${await freePort()}`, `-rpc-addr=127.0.0.1:${port}`]
  return timed(args, (child) => until(child, port))
}

async function exitAfterShutdown(): Promise<number> {
  let shutDownAt = 0
  await timed(['--input-type=module', '-e', MEMBER], async (child) => {
    child.stdout?.once('data', () => {
      shutDownAt = performance.now()
    })
    const [code] = await once(child, 'close')
    if (code !== 0) throw new Error(`the member exited with ${code}`)
  })
  return performance.now() - shutDownAt
}

const CASES: readonly { name: string; aimMs?: number; measure(): Promise<number> }[] = [
  { name: 'Node.js alone, first output', measure: () => timed(['-e', 'console.log(1)'], firstOutput) },
  { name: '`version`, first output', aimMs: 200, measure: () => timed([CLI, 'version'], firstOutput) },
  {
    name: '`members` without an agent, first output',
    aimMs: 200,
    measure: async () => timed([CLI, 'members', `-rpc-addr=127.0.0.1:${await freePort()}`], firstOutput),
  },
  { name: '`agent`, first output', aimMs: 200, measure: () => timedAgent(firstOutput) },
  { name: '`agent`, first RPC response', aimMs: 500, measure: () => timedAgent(handshake) },
  { name: 'exit after `shutdown()`', aimMs: 200, measure: exitAfterShutdown },
]

async function run({ size, tries = size === 'quick' ? 1 : 11 }: Context): Promise<Result> {
  const title = 'Start and exit times'
  const rows = []
  const aims = []
  for (const { name, aimMs, measure } of CASES) {
    const times: number[] = []
    for (let i = 0; i < tries; i++) times.push(await measure())
    const ms = spreadOf(times)
    rows.push({ case: name, ms })
    if (aimMs !== undefined)
      aims.push(aim(`${name} within ${aimMs} ms`, `${Math.round(ms.median)} ms`, ms.median <= aimMs))
  }
  return {
    name: 'starts',
    title,
    method: `Each case starts a process from \`lib/\`, ${tries} times.`,
    tables: [{ title, rows, note: 'These are wall times, which need an idle machine.' }],
    plots: [],
    aims,
  }
}

export const starts: Section = { name: 'starts', run }

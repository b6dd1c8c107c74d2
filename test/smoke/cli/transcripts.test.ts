/**
 * Recorded connections between Serf's command line and its agents. A server replays the agent,
 * and this command line must send the recorded requests, print the recorded output, and end
 * with the same status.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { RpcReader } from '../../../src/agent/rpc/reader.ts'
import { InProcessCommand } from '../../integration/cli/in-process.ts'
import { eventually } from '../../support/eventually.ts'
import { bytesOf, inAnyOrder, type Step, type Transcript, transcripts } from '../../support/transcripts.ts'

const STOP = Buffer.from('stop').toString('hex')

/**
 * Replays the steps of the agent, and compares each request as soon as all its bytes are here.
 * Returns the differences.
 */
async function play(
  socket: Socket,
  steps: readonly Step[],
  interrupt: () => Promise<void>,
): Promise<string[]> {
  const wrong: string[] = []
  const chunks = socket[Symbol.asyncIterator]()
  let held = Buffer.alloc(0)
  for (const [i, step] of steps.entries()) {
    if (step.from === 'agent') {
      if (step.close) socket.destroy()
      else {
        socket.write(bytesOf(step))
        // The recorded client was interrupted after the last answer of the agent.
        if (steps[i + 1]?.hex?.includes(STOP)) await interrupt()
      }
      continue
    }
    if (step.hex === undefined) continue
    const wanted = bytesOf(step)
    while (held.length < wanted.length) {
      const { done, value } = await chunks.next()
      if (done) return [...wrong, `the client ended before ${JSON.stringify(step.decoded)}`]
      held = Buffer.concat([held, value])
    }
    const sent = held.subarray(0, wanted.length)
    held = held.subarray(wanted.length)
    if (!sameRequest(sent, wanted)) wrong.push(`sent ${sent.toString('hex')} instead of ${step.hex}`)
  }
  if (held.length > 0) wrong.push(`sent ${held.length} bytes too many`)
  return wrong
}

/** Whether two requests have the same values. The order of maps with free keys may differ. */
function sameRequest(sent: Uint8Array, wanted: Uint8Array): boolean {
  const shown = (bytes: Uint8Array) => {
    const reader = new RpcReader(1 << 20)
    reader.push(bytes)
    const values: unknown[] = []
    for (let next = reader.next(); next !== undefined; next = reader.next()) values.push(next.value)
    return JSON.stringify(values, (_key, value) => (value instanceof Map ? [...value].sort() : value))
  }
  return Buffer.from(sent).equals(wanted) || shown(sent) === shown(wanted)
}

async function replay(t: TestContext, { cli, sequence }: Transcript): Promise<void> {
  assert.ok(cli !== undefined)
  const server = createServer()
  t.after(() => server.close())
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  assert.ok(typeof address === 'object' && address !== null)
  const [, command, ...rest] = cli.argv
  const running = new InProcessCommand([command, `-rpc-addr=127.0.0.1:${address.port}`, ...rest], cli.env)
  const [socket] = await once(server, 'connection')
  t.after(() => socket.destroy())
  let isInterrupted = false
  const differences = await play(socket, sequence, async () => {
    if (command !== 'monitor' || isInterrupted) return
    isInterrupted = true
    await eventually('the recorded output', () => running.stdout.length >= cli.stdout.length)
    running.interrupt()
  })
  assert.deepEqual(differences, [])
  const { stdout, stderr, exit } = await running.ended
  assert.equal(stderr, cli.stderr)
  assert.deepEqual(inAnyOrder(stdout), inAnyOrder(cli.stdout))
  assert.equal(exit, cli.exit)
}

for (const transcript of transcripts) {
  if (transcript.cli !== undefined)
    test(
      `replays ${transcript.name}: ${transcript.cli.argv.slice(1, 3).join(' ')}`,
      { timeout: 60_000 },
      (t) => replay(t, transcript),
    )
}

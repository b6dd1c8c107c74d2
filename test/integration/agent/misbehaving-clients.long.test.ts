/**
 * RPC clients that send garbage, send nothing, guess tokens, or do not read. The agent serves all
 * others meanwhile, in bounded memory.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { AUTH, EVENT, HANDSHAKE, REQUEST_HEADER, STREAM } from '../../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../../src/agent/rpc/writer.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'
import { SEED } from '../../support/scale.ts'
import { folkmootAt } from '../cli/in-process.ts'

async function open(agent: SerfAgent): Promise<Socket> {
  const [host, port] = agent.rpc.split(':')
  const socket = connect({ host, port: Number(port) })
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

/** The agent may reset the connection, and `once()` would reject at that error. */
function closed(sockets: readonly Socket[]): Promise<unknown> {
  for (const socket of sockets) socket.resume()
  const isClosed = () => sockets.every((socket) => socket.closed)
  return eventually('the agent hangs up', isClosed, { within: 60_000, every: 5 })
}

function request(command: string, seq: number, body?: (writer: RpcWriter) => void): Uint8Array {
  const writer = new RpcWriter()
  REQUEST_HEADER.write(writer, { command, seq })
  body?.(writer)
  return writer.copy()
}

const handshake = () => request('handshake', 1, (writer) => HANDSHAKE.write(writer, 1))

async function isServed(agent: SerfAgent): Promise<void> {
  const { stdout, exit } = await folkmootAt(agent, 'members')
  assert.equal(exit, 0)
  assert.match(stdout, /alive/)
}

function memoryOf(agent: SerfAgent): number {
  const status = readFileSync(`/proc/${agent.child.pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024
}

const isLinux = process.platform === 'linux'

describe('hostile clients', { concurrency: 2 }, () => {
  test('closes only the connection that sends garbage', async (t) => {
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
    const before = isLinux ? memoryOf(agent) : 0
    const rubbish: Uint8Array[] = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      Uint8Array.of(0xc1),
      Buffer.alloc(100_000, 0x91),
      Uint8Array.of(0xdf, 0xff, 0xff, 0xff, 0xff),
      Buffer.concat([handshake(), Uint8Array.of(0xc6, 0xff, 0xff, 0xff, 0xff), Buffer.alloc(2_000_000)]),
      Buffer.concat([handshake(), Buffer.from([0x2a])]),
      handshake().subarray(0, 9),
    ]
    const fill = fillFrom(new SeededRandom(SEED))
    for (let i = 0; i < 200; i++) {
      rubbish.push(new Uint8Array(1 + (i % 64)))
      fill(rubbish[rubbish.length - 1])
    }
    for (const bytes of rubbish) {
      const socket = await open(agent)
      socket.end(bytes)
      await closed([socket])
    }
    await isServed(agent)
    if (isLinux) assert.ok(memoryOf(agent) - before < 64, `${memoryOf(agent) - before} MiB more`)
  })

  test('serves others beside 1,000 silent connections', async (t) => {
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
    const before = isLinux ? memoryOf(agent) : 0
    const silent = await Promise.all(Array.from({ length: 1_100 }, () => open(agent)))
    await isServed(agent)
    if (isLinux) assert.ok(memoryOf(agent) - before < 64, `${memoryOf(agent) - before} MiB more`)
    // Connections without a handshake are closed after a while.
    await closed(silent)
  })

  test('delays answers to wrong tokens, and accepts only short values before authentication', async (t) => {
    const file = join(folderOf(t), 'agent.json')
    writeFileSync(file, '{"rpc_auth":"open-sesame"}')
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-config-file=${file}`] })
    const socket = await open(agent)
    socket.write(handshake())
    let received = ''
    socket.setEncoding('latin1').on('data', (text: string) => {
      received += text
    })
    const startedAt = performance.now()
    for (let i = 0; i < 50; i++)
      socket.write(request('auth', 2 + i, (writer) => AUTH.write(writer, `guess ${i}`)))
    await eventually('five answers', () => received.split('Invalid authentication token').length > 5)
    // Each answer takes 250 ms. Load can only lengthen that.
    assert.ok(performance.now() - startedAt > 900)
    assert.equal((await folkmootAt(agent, 'members', '-rpc-auth=open-sesame')).exit, 0)

    const long = await open(agent)
    long.write(handshake())
    long.write(request('auth', 2, (writer) => AUTH.write(writer, 'x'.repeat(600))))
    let answer = ''
    long.setEncoding('latin1').on('data', (text: string) => {
      answer += text
    })
    await closed([long])
    assert.doesNotMatch(answer, /Invalid authentication token/)
    assert.equal((await folkmootAt(agent, 'members', '-rpc-auth=open-sesame')).exit, 0)
  })

  test('drops events for a client that never reads, and reports how many', async (t) => {
    // Large events fill the socket buffers with little CPU time.
    const file = join(folderOf(t), 'agent.json')
    writeFileSync(file, '{"user_event_size_limit":9216,"udp_buffer_size":9400}')
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-config-file=${file}`] })
    const unread = await open(agent)
    unread.pause()
    unread.write(handshake())
    unread.write(request('stream', 2, (writer) => STREAM.write(writer, 'user')))
    const sender = await open(agent)
    sender.resume()
    sender.write(handshake())
    const before = isLinux ? memoryOf(agent) : 0
    const payload = Buffer.alloc(9_000, 0x61)
    for (let i = 0; i < 2_000; i++) {
      const bytes = request('event', 2 + i, (writer) =>
        EVENT.write(writer, { name: 'flood', payload, coalesce: false }),
      )
      if (!sender.write(bytes)) await once(sender, 'drain')
    }
    await agent.prints('Dropping event to ipc.client')
    await isServed(agent)
    if (isLinux) assert.ok(memoryOf(agent) - before < 128, `${memoryOf(agent) - before} MiB more`)
    let received = ''
    unread.on('data', (bytes: Buffer) => {
      received = (received + bytes.toString('latin1')).slice(-4_000_000)
    })
    unread.resume()
    await eventually('the count of dropped events', () => received.includes('lagged'), { within: 60_000 })
    unread.destroy()
    sender.destroy()
  })
})

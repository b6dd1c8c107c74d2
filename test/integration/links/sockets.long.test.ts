/** Links on real sockets and threads. Their rules are tested in virtual time, in `test/unit/links/`. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { type Cluster, type ClusterOptions, MemoryNetwork } from 'folkmoot'
import { consulPool } from 'folkmoot/consul'
import { writeStream } from '../../../src/wire/framing/stream-writer.ts'
import { writeOffer } from '../../../src/wire/messages/link-opener.ts'
import { writePing } from '../../../src/wire/messages/pings.ts'
import { MAX_INBOUND_CONNECTIONS } from '../../../workers/network/tcp-server.ts'
import { eventually } from '../../support/eventually.ts'
import { plant, throwAtCommand } from '../../support/faults/faults.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { freeAddress, startLocal } from '../workers/share/local-members.ts'

const KEYS = [Buffer.alloc(32, 1).toString('base64')]
const PATIENT = { timeout: 120_000 }

async function joined(t: TestContext, seed: Cluster, options: ClusterOptions): Promise<Cluster> {
  const cluster = await startLocal(t, options)
  await cluster.join([addressOf(seed)])
  return cluster
}

const network = new MemoryNetwork()
const SETUPS: Record<string, (ip: string) => ClusterOptions> = {
  'a thread per actor': () => ({ threads: 'per-actor' }),
  'one thread, keys and a label': () => ({ threads: 'one', encryptionKeys: KEYS, label: 'blue' }),
  MemoryNetwork: (ip) => ({ transport: network.transport(ip), bind: ip }),
}

for (const [name, options] of Object.entries(SETUPS)) {
  test(`carries requests and messages of all sizes with ${name}`, async (t) => {
    const a = await startLocal(t, { nodeName: 'a', ...options('127.0.0.1') })
    const b = await joined(t, a, { nodeName: 'b', ...options('127.0.0.2') })
    const received: number[] = []
    a.subscribe('echo', ({ payload }) => payload)
    a.subscribe('count', (message) => received.push(Number(message.text())))
    for (const size of [0, 1, 5_000, 65_536, 65_537, 16 * 2 ** 20]) {
      const payload = randomBytes(size)
      assert.ok(payload.equals((await b.request('a', 'echo', payload, PATIENT)).payload), `${size} bytes`)
    }
    const numbers = Array.from({ length: 20_000 }, (_, i) => i)
    for (const number of numbers) await b.publish('count', String(number))
    await eventually('all messages', () => received.length >= numbers.length)
    assert.deepEqual(received, numbers)
    const encrypted = name.includes('keys')
    assert.deepEqual(
      a.links().map((link) => [link.member, link.direction, link.encrypted]),
      [['b', 'inbound', encrypted]],
    )
  })
}

test('reaches each process of a shared member, also after a hand-over', async (t) => {
  const options = { nodeName: 'web', share: folderOf(t, 'share-'), bind: await freeAddress() }
  const received: string[] = []
  const start = async (name: string) => {
    const cluster = await startLocal(t, options)
    cluster.subscribe('who', () => name)
    await cluster.subscribe('news', (message) => received.push(`${name} ${message.text()}`)).ready
    return cluster
  }
  const host = await start('first')
  await start('second')
  const caller = await joined(t, host, { nodeName: 'caller' })
  const who = async (key?: string) =>
    (await caller.request('web', 'who', '', { ...PATIENT, ...(key && { key }) })).text()
  const expect = async (text: string, names: string[]) => {
    await caller.publish('news', text)
    await eventually(text, () => received.length >= names.length)
    assert.deepEqual(
      received.splice(0).sort(),
      names.map((name) => `${name} ${text}`),
    )
  }
  await expect('at the first contact', ['first', 'second'])
  assert.deepEqual([await who(), await who()].sort(), ['first', 'second'])
  assert.equal(await who('key'), await who('key'))
  await start('third')
  await eventually(
    'a link to each process',
    () => caller.links().filter(({ state }) => state === 'open').length === 3,
  )
  await expect('after a start', ['first', 'second', 'third'])
  await host.drain()
  await host.shutdown()
  // On a busy machine, a process can return too late for the first message.
  await eventually('a message after the hand-over', async () => {
    await caller.publish('news', 'again')
    return received.includes('second again') && received.includes('third again')
  })
})

test('dials links with a transport that is given as a module', async (t) => {
  const module = join(folderOf(t), 'transport.mjs')
  writeFileSync(
    module,
    `export { sockets as default } from ${JSON.stringify(import.meta.resolve('folkmoot'))}`,
  )
  const a = await startLocal(t, { nodeName: 'a' })
  const b = await joined(t, a, {
    nodeName: 'b',
    threads: 'one',
    transport: { module: pathToFileURL(module).href },
  })
  a.subscribe('who', ({ source }) => source)
  assert.equal((await b.request('a', 'who', '', PATIENT)).text(), 'b')
})

test('accepts more links than other connections', async (t) => {
  const a = await startLocal(t, { nodeName: 'a' })
  const framing = { compression: false, label: new Uint8Array(0) }
  for (let sender = 0; sender < MAX_INBOUND_CONNECTIONS + 10; sender++) {
    const link = writeOffer({ receiver: 0, sender, secret: new Uint8Array(32) })
    const source = { sourceAddress: null, sourcePort: 0, sourceNode: Buffer.from(`peer ${sender}`) }
    const socket = connect(a.localMember().port, '127.0.0.1').on('error', () => undefined)
    t.after(() => socket.destroy())
    socket.write(writeStream(writePing({ seqNo: 1, node: Buffer.from('a'), ...source, link }), framing))
    const [greeting] = await Promise.race([once(socket, 'data'), once(socket, 'close')])
    assert.equal(String(greeting)[0], 'L', `link ${sender}`)
  }
})

test('advertises the protocol versions of Serf in a pool of Consul', async (t) => {
  const node = await startLocal(t, {
    ...consulPool({ nodeName: 'node', datacenter: 'dc1' }),
    threads: 'one',
    bind: '127.0.0.1:0',
  })
  assert.equal(node.localMember().delegate.min, 2)
  await assert.rejects(node.request('node', 'topic'), { reason: 'no-links' })
})

test('logs a handler that throws a value without a text, and continues', async (t) => {
  const lines: string[] = []
  const log = (line: string) => void lines.push(line)
  const logger = { debug: log, info: log, warn: log, error: log }
  const a = await startLocal(t, { nodeName: 'a', logger })
  a.subscribe('sync', () => {
    throw Object.create(null)
  })
  a.subscribe('async', () => Promise.reject(Object.create(null)))
  await Promise.all([a.publish('sync'), a.publish('async')])
  await eventually('both lines', () => lines.filter((line) => line.includes('a handler of')).length === 2)
})

for (const isShared of [false, true]) {
  test(`receives again after a crash of gossip, ${isShared ? 'in all processes of a share' : 'in its own thread'}`, async (t) => {
    const nodeName = `crashing-${isShared}`
    plant(nodeName)
    const options: ClusterOptions = isShared
      ? { nodeName, share: folderOf(t, 'share-'), bind: await freeAddress() }
      : { nodeName, threads: 'per-actor' }
    const receivers = [await startLocal(t, options), ...(isShared ? [await startLocal(t, options)] : [])]
    const logs = receivers.map((cluster) => {
      const log: string[] = []
      cluster.subscribe('news', (message) => log.push(message.text()))
      cluster.on('messages-lost', () => log.push('lost'))
      return log
    })
    const sender = await joined(t, receivers[0], { nodeName: 'sender' })
    await sender.publish('news', 'before')
    await eventually('the first message', () => logs.every((log) => log.includes('before')))
    const restarts = receivers.map((cluster) => once(cluster, 'restarted'))
    throwAtCommand('gossip', 'history')
    await receivers[0].history().catch(() => undefined)
    await Promise.all(restarts)
    await eventually('a message after the restart', async () => {
      await sender.publish('news', 'after')
      return logs.every((log) => log.includes('after'))
    })
    for (const log of logs) assert.equal(log.lastIndexOf('before'), 0)
  })
}

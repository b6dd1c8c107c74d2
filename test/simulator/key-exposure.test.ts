/** The procedures of the security guide, with all traffic and logs searched for the keys. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import type { ClusterOptions, LocalKeys } from 'folkmoot'
import { diagnose } from '../../src/agent/commands/doctor.ts'
import { Network, type SimulatedStream } from '../../src/simulator/network.ts'
import { type SimulatedProcess, type Simulation, simulate } from '../../src/simulator/process/index.ts'
import { expand } from '../../src/wire/framing/lzw.ts'
import { readCompressed } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'

const [OLD, NEW] = ['old', 'new'].map((name) => createHash('sha256').update(name).digest())
const STEP_1 = { encryptionKeys: [OLD], verifyIncoming: false, verifyOutgoing: false }

function encodingsOf(key: Buffer): (Buffer | string)[] {
  return [key, key.toString('base64'), key.toString('base64url'), key.toString('hex'), key.join()]
}

/** The bytes, and whatever can be decompressed at any offset in them. */
function layersOf(bytes: Buffer): Buffer[] {
  const layers = [bytes]
  for (let at = bytes.indexOf(MESSAGE.compress); at >= 0; at = bytes.indexOf(MESSAGE.compress, at + 1)) {
    const data = readCompressed(bytes, at + 1, bytes.length)
    const expanded = data && expand(data, 2 ** 20)
    if (expanded !== undefined) layers.push(...layersOf(Buffer.from(expanded)))
  }
  return layers
}

/** Passes on each packet, and what both ends of each connection write. */
function tapNetwork(t: TestContext, record: (bytes: Uint8Array) => void): void {
  const { send, dial } = Network.prototype
  t.after(() => Object.assign(Network.prototype, { send, dial }))
  Network.prototype.send = function (from, ip, port, packet) {
    record(packet)
    send.call(this, from, ip, port, packet)
  }
  const tapped = (pass: (bytes: Uint8Array) => void) => (bytes: Uint8Array) => {
    record(bytes)
    pass(bytes)
  }
  Network.prototype.dial = function (from, ip, port, end, opened) {
    end.data = tapped(end.data.bind(end))
    dial.call(this, from, ip, port, end, (stream: SimulatedStream) => {
      stream.write = tapped(stream.write.bind(stream))
      opened(stream)
    })
  }
}

async function start(t: TestContext, options: ClusterOptions, pool: 'joined' | 'apart' = 'joined') {
  const captured: Buffer[] = []
  const record = (data: Uint8Array | string) => captured.push(Buffer.from(data))
  tapNetwork(t, record)
  const sim = await simulate({
    pool,
    options: { ...options, logger: { debug: record, info: record, warn: record, error: record } },
    program: (cluster) => cluster.subscribe('user', () => 'Ada'),
  })
  t.after(() => sim.end())
  const show = (value: unknown) => record(inspect(value, { depth: null, showHidden: true }))
  return {
    sim,
    /** Runs `doctor` and each key query on a member. */
    async operate({ cluster }: SimulatedProcess): Promise<void> {
      const { keys } = cluster
      const relayed = { relayFactor: 2 }
      show(await sim.settled(diagnose(cluster, Date.now)))
      const calls = [keys.list(relayed), keys.install(NEW, relayed), keys.use(OLD), keys.remove(NEW)]
      await sim.settled(Promise.all(calls.map((call) => call.catch(show))))
    },
    /** The number of packets, writes, log lines and errors that contain a key. */
    async exposures(keys = [OLD, NEW]): Promise<number> {
      await sim.advance('5s')
      const forms = keys.flatMap(encodingsOf)
      return captured.flatMap(layersOf).filter((layer) => forms.some((form) => layer.includes(form))).length
    },
  }
}

async function setOn(sim: Simulation, nodes: readonly SimulatedProcess[], change: LocalKeys): Promise<void> {
  await sim.settled(Promise.all(nodes.map(({ cluster }) => cluster.keys.setLocal(change))))
}

async function requestAll(sim: Simulation, nodes = sim.nodes): Promise<void> {
  await sim.settled(
    Promise.all(nodes.flatMap(({ cluster }) => nodes.map(({ name }) => cluster.request(name, 'user')))),
  )
}

test('the search finds a key in a compressed packet, and on a connection', async (t) => {
  const { sim, exposures } = await start(t, {})
  const [{ cluster }, other] = sim.nodes
  cluster.query('leak', OLD.toString('base64') + ' '.repeat(500))
  await sim.settled(cluster.request(other.name, 'user', NEW))
  assert.notEqual(await exposures([OLD]), 0)
  assert.notEqual(await exposures([NEW]), 0)
})

const ROLLOUTS: [string, ClusterOptions, LocalKeys[]][] = [
  ['on', {}, [STEP_1, { verifyOutgoing: true }, { verifyIncoming: true }]],
  [
    'off',
    { encryptionKeys: [OLD] },
    [{ verifyIncoming: false }, { verifyOutgoing: false }, { encryptionKeys: [] }],
  ],
]
for (const [direction, options, steps] of ROLLOUTS)
  test(`exposes no key while encryption is turned ${direction}`, async (t) => {
    const { sim, operate, exposures } = await start(t, options)
    for (const step of steps) {
      for (const node of sim.nodes) {
        await setOn(sim, [node], step)
        await operate(sim.nodes[0])
        await operate(sim.nodes[2])
      }
      await requestAll(sim)
    }
    assert.equal(await exposures(), 0)
  })

for (const change of [{ verifyOutgoing: false }, { encryptionKeys: [] }])
  test(`exposes no key of a query that is under way at setLocal(${inspect(change)})`, async (t) => {
    const { sim, exposures } = await start(t, { encryptionKeys: [OLD], verifyIncoming: false })
    const [one, two, three] = sim.nodes
    for (let delayMs = 5; delayMs < 600; delayMs += 100) {
      const install = one.cluster.keys.install(NEW).catch(() => undefined)
      await sim.advance(delayMs)
      await setOn(sim, [two, three], change)
      await sim.advance('1s')
      await setOn(sim, sim.nodes, { encryptionKeys: [OLD], verifyOutgoing: true })
      await sim.settled(install)
    }
    assert.equal(await exposures(), 0)
  })

test('rejects key queries while verifyOutgoing is off, and names the remedy', async (t) => {
  const { sim } = await start(t, STEP_1)
  const { keys } = sim.nodes[0].cluster
  const message = /verifyOutgoing is off.*setLocal\(\)/
  for (const call of [() => keys.list(), () => keys.install(NEW), () => keys.rotate()])
    await assert.rejects(sim.settled<unknown>(call()), { code: 'ERR_INVALID_ARGUMENT', message })
  await sim.settled(keys.setLocal({ verifyOutgoing: true }))
  await assert.rejects(sim.settled(keys.list()), { code: 'ERR_KEY_OPERATION_FAILED', message })
  assert.equal((await sim.settled(keys.install(NEW))).numResponses, 3)
})

test('gets the error of every member in a cluster without keys', async (t) => {
  const { sim, exposures } = await start(t, {})
  const message = /3\/3 nodes reported failure.*encryption not enabled/
  await assert.rejects(sim.settled(sim.nodes[0].cluster.keys.install(NEW)), { message })
  assert.equal(await exposures(), 0)
})

test('exposes no key in rotate()', async (t) => {
  const { sim, operate, exposures } = await start(t, { encryptionKeys: [OLD] })
  await operate(sim.nodes[0])
  assert.deepEqual(await sim.settled(sim.nodes[0].cluster.keys.rotate(NEW)), { removed: 1 })
  await requestAll(sim)
  assert.equal(await exposures(), 0)
})

test('exposes no key and fails no request in a rotation by three deployments', async (t) => {
  const { sim, exposures } = await start(t, { encryptionKeys: [OLD] })
  for (const encryptionKeys of [[OLD, NEW], [NEW, OLD], [NEW]])
    for (const node of sim.nodes) {
      await sim.settled(node.cluster.drain())
      node.kill()
      await node.restart({ encryptionKeys })
      await sim.settled(diagnose(node.cluster, Date.now))
      await requestAll(sim)
    }
  assert.equal(await exposures(), 0)
})

const REPLACEMENTS: Record<string, (sim: Simulation, nodes: SimulatedProcess[]) => Promise<void>> = {
  'setLocal()': (sim, nodes) => setOn(sim, nodes, { encryptionKeys: [NEW] }),
  'a restart': async (_, nodes) => {
    for (const node of nodes) node.kill()
    for (const node of nodes) await node.restart({ encryptionKeys: [NEW], seeds: [nodes[0].address] })
  },
}
for (const [how, replace] of Object.entries(REPLACEMENTS))
  test(`ends the links of an excluded member after ${how} has replaced a leaked key`, async (t) => {
    const { sim, exposures } = await start(t, { encryptionKeys: [OLD] }, 'apart')
    const [excluded, ...trusted] = sim.nodes
    await sim.settled(excluded.cluster.join(trusted.map(({ address }) => address)))
    await sim.until(() => sim.isOneView)
    const links = () =>
      trusted.flatMap(({ cluster }) => cluster.links()).filter(({ member }) => member === excluded.name)
    let received = 0
    excluded.cluster.subscribe('news', () => void received++)
    await requestAll(sim)
    assert.equal(links().length, 4)
    const leaked = await sim.settled(excluded.cluster.keys.fingerprints())

    await replace(sim, trusted)
    await sim.advance('40s')
    assert.deepEqual(links(), [])
    await assert.rejects(sim.settled(excluded.cluster.request(trusted[0].name, 'user')), {
      code: 'ERR_REQUEST_FAILED',
    })
    await assert.rejects(sim.settled(excluded.cluster.join([trusted[0].address])), { reason: 'key' })
    assert.deepEqual(await sim.settled(excluded.cluster.keys.fingerprints()), leaked)
    await sim.settled(trusted[0].cluster.publish('news', 'secret'))
    await requestAll(sim, trusted)
    assert.equal(await exposures(), 0)
    assert.equal(received, 0)
  })

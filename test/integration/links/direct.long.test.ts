/** Direct connections between real processes. Their rules are tested in `test/unit/links/connection/direct-connection.test.ts`. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect, createServer, Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { Cluster, RequestFailed } from 'folkmoot'
import { modulePath } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { inNamespace, NetworkNamespace, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { freeAddress } from '../workers/share/local-members.ts'
import { ENCRYPTIONS, localPair, PATIENT, remoteMember } from './members.ts'

const KEYS = ENCRYPTIONS['with keys']

const outboundPaths = (cluster: Cluster) =>
  cluster.links().flatMap(({ direction, path }) => (direction === 'outbound' ? [path] : []))

/** Sends one request after another, until the condition holds or a request fails. */
async function echoUntil(
  caller: Cluster,
  name: string,
  isOver: () => boolean,
): Promise<RequestFailed | undefined> {
  for (let number = 0; !isOver(); number++) {
    const outcome = await caller.request(name, 'echo', String(number), PATIENT).catch((error) => error)
    if (outcome instanceof RequestFailed) return outcome
    assert.equal(outcome.text(), String(number))
  }
  return undefined
}

/** A receiver in another process. `act` runs when the caller has connected to its direct port, before the token. */
async function duringMove(t: TestContext, act: () => unknown) {
  const directPort = Number((await freeAddress()).split(':')[1])
  const caller = await tolerantMember(t, { nodeName: 'caller', ...KEYS })
  const receiver = await remoteMember(t, caller, 'receiver', { ...KEYS, directPort, threads: 'one' })
  let hasActed = false
  const onSocket = (message: unknown) => {
    const { socket } = message as { socket: Socket }
    socket.prependOnceListener('connect', () => {
      if (socket.remotePort !== directPort || hasActed) return
      hasActed = true
      act()
    })
  }
  subscribe('net.client.socket', onSocket)
  t.after(() => unsubscribe('net.client.socket', onSocket))
  return { caller, receiver, directPort, hasActed: () => hasActed }
}

test('moves a busy link, and listens only until then', async (t) => {
  const { caller, directPort, hasActed } = await duringMove(t, () => undefined)
  assert.equal(await echoUntil(caller, 'receiver', () => outboundPaths(caller)[0] === 'direct'), undefined)
  const large = Buffer.alloc(16 * 2 ** 20, 7)
  assert.ok(hasActed() && large.equals((await caller.request('receiver', 'echo', large, PATIENT)).payload))
  await assert.rejects(once(connect(directPort, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' })
})

test('rejects the request of a receiver that is killed during a move', async (t) => {
  const { caller, receiver, hasActed } = await duringMove(t, () => receiver.kill())
  const failure = await echoUntil(caller, 'receiver', () => false)
  assert.match(`${hasActed()} ${failure?.reason}`, /^true (broken|unreachable|not-alive)$/)
})

test('fails no request when the key is rotated during a move', async (t) => {
  let isRotated = false
  const { caller } = await duringMove(t, async () => {
    await caller.keys.rotate(undefined, { grace: 100 })
    isRotated = true
  })
  assert.equal(
    await echoUntil(caller, 'receiver', () => isRotated && String(outboundPaths(caller)) === 'direct'),
    undefined,
  )
})

test('answers every request that has run when the receiver drains during a move', async (t) => {
  let drained: Promise<number> | undefined
  const { caller, receiver } = await duringMove(t, () => (drained = receiver.call('drain')))
  assert.equal((await echoUntil(caller, 'receiver', () => false))?.mayHaveRun, false)
  assert.equal(await drained, 0)
})

test('moves the links to each process of a share, although they have one fixed port', async (t) => {
  const directPort = Number((await freeAddress()).split(':')[1])
  const options = {
    share: folderOf(t, 'share-'),
    bind: await freeAddress(),
    threads: 'one',
    directPort,
  } as const
  const processes = [
    await tolerantMember(t, { nodeName: 'web', ...options }),
    await tolerantMember(t, { nodeName: 'web', ...options }),
  ]
  for (const one of processes) one.subscribe('echo', ({ payload }) => payload)
  const caller = await tolerantMember(t, { nodeName: 'caller' })
  await caller.join([addressOf(processes[0])])
  assert.equal(
    await echoUntil(caller, 'web', () => String(outboundPaths(caller)) === 'direct,direct'),
    undefined,
  )
  await processes[0].leave()
  await processes[0].shutdown()
  await eventually('the new host responds', () => caller.request('web', 'echo').catch(() => false))
})

test('keeps a link where it is behind a firewall that drops the direct port, and reports that once', {
  skip: withoutNamespaces,
}, async (t) => {
  const [ip, ...inside] = inNamespace(new NetworkNamespace(t).namespace)
  const run = (...command: string[]) => promisify(execFile)(ip, [...inside, ...command])
  const chain = 'add chain inet f i { type filter hook input priority 0; }'
  await run('nft', `add table inet f; ${chain}; add rule inet f i tcp dport 7950 counter drop`)
  const { stdout, stderr } = await run(
    process.execPath,
    modulePath('test/integration/links/firewalled-program.ts'),
  )
  const { log, findings, ...seen } = JSON.parse(stdout)
  assert.deepEqual([seen, stderr], [{ paths: ['relayed'], dials: 1, afterWarmUp: [] }, ''])
  assert.equal(log.length, 1)
  assert.match(log[0], /link with "b" cannot move .* TCP port 7950 .* directPort/)
  assert.equal(findings.length, 1)
  assert.match(Object.values(findings[0]).join(' '), /^warning links 1 link.* directPort/)
  assert.match((await run('nft', 'list ruleset')).stdout, /packets [1-9]/)
})

test('keeps a link where it is if another program has the fixed port', async (t) => {
  const other = createServer(() => assert.fail('a connection')).listen(0, '127.0.0.1')
  t.after(() => other.close())
  await once(other, 'listening')
  const receiver = await tolerantMember(t, { nodeName: 'receiver', directPort: Object(other.address()).port })
  const caller = await tolerantMember(t, { nodeName: 'caller' })
  receiver.subscribe('echo', ({ payload }) => payload)
  await caller.join([addressOf(receiver)])
  let requests = 0
  assert.equal(await echoUntil(caller, 'receiver', () => ++requests > 500), undefined)
  assert.deepEqual(outboundPaths(caller), ['relayed'])
})

test('rejects an invalid directPort', async () => {
  for (const directPort of [-1, 65_536, 0.5, true, '80'] as never[])
    await assert.rejects(Cluster.create({ bind: '127.0.0.1:0', directPort }), /directPort/)
})

test('reads an accepted connection without a buffer for each chunk', async (t) => {
  const [one, two] = await localPair(t)
  two.subscribe('echo', ({ payload }) => payload)
  assert.equal(await echoUntil(one, 'two', () => outboundPaths(one)[0] === 'direct'), undefined)
  const { mock } = t.mock.method(Socket.prototype, 'push')
  assert.equal((await one.request('two', 'echo', 'a needle', PATIENT)).text(), 'a needle')
  assert.ok(!mock.calls.some((call) => String(call.arguments[0]).includes('a needle')))
})

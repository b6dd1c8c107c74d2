/**
 * Malformed streams on the TCP sockets of live members: decompression bombs, false lengths, silent
 * and slow peers, and floods of connections. The member answers pings meanwhile, keeps few streams
 * open, and counts the reason of each drop.
 */
import assert from 'node:assert/strict'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { encodeTree } from 'folkmoot/wire'
import { MAX_INBOUND_STREAMS } from '../../../../src/gossip/streams/stream-limits.ts'
import { compress } from '../../../../src/wire/framing/lzw.ts'
import { wrapCompressed } from '../../../../src/wire/framing/packet.ts'
import { ask, assertAnswersPing, type Endpoint, until } from '../../../support/malformed-input.ts'
import { startMember } from '../../../support/members.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { fromHex } from '../../../support/vectors.ts'

const MEBIBYTE = 1024 * 1024

const member = (t: TestContext, nodeName: string, tcpTimeout = 1_500) =>
  startMember(t, { threads: 'per-actor', nodeName, compression: false, tcpTimeout })

const dropped = async (cluster: Cluster, reason: string) =>
  (await cluster.stats()).gossip[`drop.stream-${reason}`] ?? 0

test('stops a decompression bomb at its limit, and answers with an error', async (t) => {
  const cluster = await member(t, 'alpha', 20_000)
  const target = cluster.localMember()
  const bomb = wrapCompressed(compress(new Uint8Array(45 * MEBIBYTE)))
  assert.ok(bomb.length < 100_000, `${bomb.length}`)
  const before = process.memoryUsage().rss
  for (let i = 0; i < 3; i++) {
    const { answer, isClosed } = await ask(target, bomb)
    assert.ok(isClosed)
    assert.equal(answer[0], 13, 'an err')
  }
  await assertAnswersPing(t, target)
  assert.equal(await dropped(cluster, 'compress'), 3)
  const grown = process.memoryUsage().rss - before
  t.diagnostic(`three bombs of 45 MiB: ${Math.round(grown / MEBIBYTE)} MiB more`)
  assert.ok(grown < 200 * MEBIBYTE, `${grown}`)
})

// A length that is possible waits for its bytes until the deadline, without taking memory.
test('refuses impossible lengths at once', async (t) => {
  const cluster = await member(t, 'alpha')
  const target = cluster.localMember()
  const before = process.memoryUsage().rss
  const header = (Nodes: number, UserStateLen: number) =>
    encodeTree({
      type: 'pushPull',
      header: { Join: false, Nodes, UserStateLen },
      nodes: [],
      userState: new Uint8Array(0),
    })
  const lies: [bytes: Uint8Array, reason: string][] = [
    [header(2 ** 31, 0), 'node-count'],
    [header(-1, 0), 'node-count'],
    [header(0, 2 ** 32), 'user-state-length'],
    [header(2 ** 20, 20 * MEBIBYTE), 'timeout'],
    [fromHex('0881aa557365724d73674c656ece01400000'), 'timeout'],
    [fromHex('0881aa557365724d73674c656eceffffffff'), 'user-message-length'],
    [fromHex('0982a4416c676f00a3427566db01000000'), 'timeout'],
    [fromHex('0683a44a6f696ec2a54e6f646573'), 'timeout'],
  ]
  const outcomes = await Promise.all(lies.map(([bytes]) => ask(target, bytes)))
  assert.ok(outcomes.every(({ isClosed }) => isClosed))
  for (const reason of new Set(lies.map(([, reason]) => reason))) {
    const expected = lies.filter((lie) => lie[1] === reason).length
    assert.equal(await dropped(cluster, reason), expected, reason)
  }
  assert.ok(process.memoryUsage().rss - before < 64 * MEBIBYTE)
  await assertAnswersPing(t, target)
})

test('closes silent and slow streams at their deadline', async (t) => {
  const cluster = await member(t, 'alpha')
  const target = cluster.localMember()
  const drip = connect({ host: target.address, port: target.port })
  drip.on('error', () => undefined)
  const bytes = encodeTree({
    type: 'message',
    name: 'ping',
    fields: { Node: 'alpha', SeqNo: 1, SourceNode: 'x'.repeat(500) },
  })
  let at = 0
  const timer = setInterval(() => drip.write(bytes.subarray(at, ++at)), 50)
  t.after(() => clearInterval(timer))
  const gone = new Promise((resolve) => drip.once('close', resolve))
  const silent = await ask(target, new Uint8Array(0))
  await gone
  assert.ok(silent.isClosed && silent.answer.length === 0)
  assert.ok(at < bytes.length, 'it had not finished')
  assert.equal(await dropped(cluster, 'timeout'), 2)
})

/** Connects and sends nothing. Every end of the connection is expected. */
function idle({ address, port }: Endpoint, from: string, all: Set<Socket>): Promise<void> {
  const socket = connect({ host: address, port, localAddress: from })
  all.add(socket)
  socket.once('close', () => all.delete(socket))
  return new Promise((resolve) => {
    socket.once('connect', () => resolve())
    socket.once('error', () => resolve())
    socket.once('close', () => resolve())
  })
}

const WAVES = IS_FULL_MATRIX ? 50 : 20

test(`accepts a join beside ${WAVES * 200} silent connections`, async (t) => {
  const cluster = await member(t, 'alpha', 10_000)
  const target = cluster.localMember()
  const other = await member(t, 'beta', 10_000)
  const open = new Set<Socket>()
  t.after(() => {
    for (const socket of open) socket.destroy()
  })
  let most = 0
  for (let wave = 0; wave < WAVES; wave++) {
    const from = wave % 2 === 0 ? '127.0.0.9' : `127.0.1.${wave}`
    await Promise.all(Array.from({ length: 200 }, () => idle(target, from, open)))
    const { gossip } = await cluster.stats()
    most = Math.max(most, gossip.streams)
    if (wave % 10 === 5) await assertAnswersPing(t, target)
    if (wave === WAVES - 10) await other.join([`${target.address}:${target.port}`])
  }
  await until(() => cluster.memberCount === 2, 'the join')
  assert.ok(most <= MAX_INBOUND_STREAMS + 2, `${most} streams were open`)
  const stats = (await cluster.stats()).gossip
  assert.ok(stats['drop.stream-source-full'] > 0)
  assert.ok(stats['memberlist.tcp.accept'] > WAVES * 100, `${stats['memberlist.tcp.accept']} came through`)
})

test('keeps probing beside 1,000 idle connections from many addresses', async (t) => {
  const one = await member(t, 'alpha', 10_000)
  const two = await member(t, 'beta', 10_000)
  await two.join([`${one.localMember().address}:${one.localMember().port}`])
  const failed: string[] = []
  for (const cluster of [one, two])
    cluster.on('member-failed', ({ members }) => failed.push(...members.map(({ name }) => name)))
  const open = new Set<Socket>()
  t.after(() => {
    for (const socket of open) socket.destroy()
  })
  for (let i = 0; i < 1_000; i += 100)
    await Promise.all(
      Array.from({ length: 100 }, (_, n) => idle(one.localMember(), `127.0.2.${1 + ((i + n) % 200)}`, open)),
    )
  const received = async () => (await one.stats()).detector['memberlist.udp.received'] ?? 0
  const before = await received()
  const acks = async () => (await two.stats()).detector['probe.acked-direct'] ?? 0
  const acksBefore = await acks()
  await until(async () => (await acks()) >= acksBefore + 3, 'three probes are answered')
  assert.ok((await received()) > before)
  assert.deepEqual(failed, [])
  assert.equal(one.member('beta')?.status, 'alive')
  assert.equal(two.member('alpha')?.status, 'alive')
  assert.ok((await one.stats()).gossip.streams <= MAX_INBOUND_STREAMS + 2)
})

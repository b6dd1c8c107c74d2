/**
 * Malformed packets and streams on the sockets of a live member. It answers some, drops the rest,
 * counts each by reason, and stays a member as before.
 */
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Cluster, type Threads } from 'folkmoot'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import { ask, assertAnswersPing, listener, until } from '../../../support/malformed-input.ts'
import { startMember } from '../../../support/members.ts'
import { fromHex, inputVectors } from '../../../support/vectors.ts'

/** Shorter than `tcpTimeout`, so a stream that waits for more input counts as open. */
const STREAM_CLOSE_TIMEOUT_MS = 20_000

for (const threads of ['per-actor', 'none'] satisfies Threads[]) {
  test(`treats recorded malformed input as memberlist does (threads: ${threads})`, async (t) => {
    const cluster = await startMember(t, {
      nodeName: 'alpha',
      threads,
      compression: false,
      tcpTimeout: 60_000,
    })
    const { address, port } = cluster.localMember()
    for (const { name, transport, hex, effect } of inputVectors) {
      const expected = effect['memberlist-newest']
      if (transport === 'udp') {
        const { socket, received } = await listener(t)
        // Pings that name another source are acknowledged there, so their acks do not
        // come back here.
        const isSentElsewhere = name.startsWith('ping-source')
        socket.send(fromHex(hex), port, address)
        if (isSentElsewhere) continue
        // Packets are read in order, so this one has been handled when a later ping is answered.
        await assertAnswersPing(t, { address, port })
        if (expected === 'ack') await until(() => received.length > 0, name)
        else assert.deepEqual(received, [], name)
        continue
      }
      const { answer, isClosed } = await ask({ address, port }, fromHex(hex), STREAM_CLOSE_TIMEOUT_MS)
      assert.ok(isClosed, `${name}: the stream is left open`)
      if (expected === 'pushpull-reply') assert.equal(answer[0], 6, name)
      else if (expected === 'ack') assert.equal(answer[0], 2, name)
      else if (expected === 'error-reply') assert.equal(answer[0], 13, name)
      else assert.equal(answer.length, 0, name)
    }
    assert.deepEqual(
      cluster.members().map(({ name }) => name),
      ['alpha'],
      'nobody was let in',
    )
    await assertAnswersPing(t, { address, port })
    const { detector, gossip } = await cluster.stats()
    for (const reason of ['compress', 'compound', 'crc', 'empty', 'ping-for-another']) {
      assert.ok(detector[`drop.${reason}`] > 0, `packets dropped for ${reason}: ${JSON.stringify(detector)}`)
    }
    for (const reason of ['stream-node-count', 'stream-type', 'stream-compress', 'push-pull']) {
      assert.ok(gossip[`drop.${reason}`] > 0, `streams dropped for ${reason}: ${JSON.stringify(gossip)}`)
    }
  })
}

test('accepts a join beside 200 silent streams', async (t) => {
  const options = { threads: 'none', ...LOAD_TOLERANT, tcpTimeout: 4_000 } as const
  const cluster = await Cluster.create({ nodeName: 'alpha', bind: '127.0.0.1:0', ...options })
  const other = await Cluster.create({ nodeName: 'beta', bind: '127.0.0.1:0', ...options })
  t.after(() => Promise.all([cluster.shutdown(), other.shutdown()]))
  const { address, port } = cluster.localMember()
  let closed = 0
  const sockets = Array.from({ length: 200 }, () => connect({ host: address, port }))
  for (const socket of sockets) {
    socket.on('error', () => undefined)
    socket.once('close', () => {
      closed += 1
    })
    t.after(() => socket.destroy())
  }
  await until(async () => (await cluster.stats()).gossip['memberlist.tcp.accept'] === 200, 'all are accepted')
  await other.join([`${address}:${port}`])
  await cluster.waitFor({}, 2)
  await until(() => closed === 200, 'all are closed')
  const { gossip } = await cluster.stats()
  // All come from one address, so later streams close some of the earlier ones.
  assert.equal(gossip['drop.stream-timeout'] + gossip['drop.stream-source-full'], 200)
  assert.ok(gossip['drop.stream-timeout'] >= 100)
})

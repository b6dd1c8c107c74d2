/**
 * The option `compression: false`: a member then sends no compressed frame, even to peers
 * that compress.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'
import { lightMember, PLACEMENTS, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { TYPE, typesIn, WireTap } from '../../../support/processes/wire-tap.ts'

interface Sent {
  /** The type bytes of all packets that the member has sent. */
  packetTypes: Set<number>
  /** The first bytes of all streams that the member has written. */
  streamTypes: Set<number>
}

/**
 * A member and a Serf agent, each behind a tap, send every kind of message. Returns what
 * the member has sent.
 */
async function typesSent(
  t: TestContext,
  options: { threads: 'per-actor' | 'none'; compression: boolean },
): Promise<Sent> {
  const agentBind = await freshAddress()
  const ourBind = await freshAddress()
  const atAgent = await WireTap.start(t, agentBind)
  const atOurs = await WireTap.start(t, ourBind)
  const agent = await SerfAgent.start(t, { name: 'agent-one', bind: agentBind, advertise: atAgent.address })
  const member = await lightMember(t, {
    nodeName: 'folk',
    bind: ourBind,
    advertise: atOurs.address,
    ...options,
  })
  const monitor = await agent.monitor(t)
  await member.join([atAgent.address])
  await agent.join([atOurs.address])
  await member.userEvent('deploy', Buffer.from('a'.repeat(400)), { coalesce: false })
  await member.setTags({ role: 'b'.repeat(300) })
  assert.equal((await monitor.sees('deploy')).payload, 'a'.repeat(400))
  await agent.event('reply', 'c'.repeat(300), { coalesce: false })
  const packetTypes = () => new Set(atAgent.packets.flatMap(typesIn))
  const expected = options.compression ? [TYPE.compress] : [TYPE.ping, TYPE.ack, TYPE.user, TYPE.alive]
  await eventually(
    () => `packets of the types ${expected}, not only ${[...packetTypes()]}`,
    () => expected.every((type) => packetTypes().has(type)),
  )
  await member.leave()
  await agent.sees('folk', 'left')
  return {
    packetTypes: packetTypes(),
    streamTypes: new Set(
      [...atAgent.requests, ...atOurs.replies].filter(({ length }) => length > 0).map(([type]) => type),
    ),
  }
}

async function freshAddress(): Promise<string> {
  const ip = freshIp()
  return `${ip}:${await freePort(ip)}`
}

describe('on the wire', WITH_SERF, () => {
  for (const threads of PLACEMENTS) {
    test(`sends no compressed frame with compression: false (threads: ${threads})`, async (t) => {
      const { packetTypes, streamTypes } = await typesSent(t, { threads, compression: false })
      assert.ok(!packetTypes.has(TYPE.compress))
      // On a slow machine there may also be a ping over TCP.
      assert.ok(streamTypes.has(TYPE.pushPull))
      assert.ok(!streamTypes.has(TYPE.compress))
    })
  }

  // This shows that the tap recognizes compressed frames.
  test('compresses packets and streams with compression: true', async (t) => {
    const { packetTypes, streamTypes } = await typesSent(t, { threads: 'none', compression: true })
    assert.ok(packetTypes.has(TYPE.compress))
    assert.deepEqual([...streamTypes], [TYPE.compress])
  })
})

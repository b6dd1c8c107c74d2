/**
 * A VPN that drops long packets without a word. Pings are short, so all members stay alive. Events
 * must arrive all the same, and somebody has to say it.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { test } from 'node:test'
import { addOutgoing } from '../../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { makeCompound } from '../../../../src/wire/framing/packet.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { eventually } from '../../../support/eventually.ts'
import { eventMessage } from '../../../support/messages.ts'
import { inNamespace, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberHost, MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'

/** An MTU of 1,280 bytes without the headers of IPv4 and UDP. */
const MAX_PAYLOAD_BYTES = 1_252
const EVENTS = 60
/** Gossip goes to members at random, so that one may miss an event. */
const NEARLY_ALL = 0.9 * EVENTS

/** Drops longer packets on the bridge, where no sender hears of it. */
function dropLong({ bridge }: VirtualNetwork): void {
  const rule = `ether type ip udp length > ${MAX_PAYLOAD_BYTES + 8} drop`
  const table = `table bridge mtu { chain f { type filter hook forward priority 0; ${rule}; }; }`
  const [program, ...args] = [...inNamespace(bridge.namespace), 'nft', table]
  const { status, stderr } = spawnSync(program, args, { encoding: 'utf8' })
  assert.equal(status, 0, stderr)
}

test('delivers a burst of events where long packets are lost, and reports it', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [one, two, three] = [network.add(), network.add(), network.add()]
  dropLong(network)
  // Nothing brings lost events later.
  const options = { threads: 'none', pushPullInterval: 0, suspicionMult: 100 } as const
  const host = await MemberHost.start(() => undefined, one.namespace)
  t.after(() => host.kill())
  const [ours, real] = await Promise.all([
    MemberProcess.start(t, { nodeName: 'ours', namespace: two.namespace, ...options }),
    SerfAgent.run(t, { name: 'real', namespace: three.namespace, flags: ['-profile=wan'] }),
    host.call('start', { nodeName: 'sender', ...options }),
  ])
  await host.call('join', 'sender', [two.ip, three.ip])
  const lines = [`ours ${two.ip} alive`, `real ${three.ip} alive`, `sender ${one.ip} alive`]
  for (const member of [ours, real]) await listsExactly(member, ...lines)

  const payload = () => randomBytes(300).toString('base64')
  await Promise.all(
    Array.from({ length: EVENTS }, (_, i) => host.call('userEvent', 'sender', `e${i}.`, payload())),
  )
  const arrived = {
    ours: () => ours.events.filter(({ type }) => type === 'user-event').length,
    real: () => new Set(real.output.match(/user-event: e\d+\./g)).size,
  }
  for (const [name, count] of Object.entries(arrived))
    await eventually(
      () => `nearly all events at ${name}, and not ${count()} of ${EVENTS}`,
      () => count() >= NEARLY_ALL,
      { within: 30_000 },
    )

  const warning = /^long packets do not reach 2 alive member/
  await eventually(
    'doctor reports it',
    async () => (await host.call('diagnose', 'sender')).some(({ text }) => warning.test(text)),
    { within: 60_000, every: 500 },
  )
  assert.deepEqual([await ours.failures(), await real.failures()], [[], []])
})

test('pings a Serf agent in full length, and sends it long packets after the ack', {
  skip: withoutSerf,
}, async (t) => {
  const agent = await SerfAgent.run(t, { name: 'real' })
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => socket.close())
  await once(socket, 'listening')
  const { port } = socket.address()
  const lone = new LoneDetector({}, 'unbegun')
  lone.mail({ type: 'begin', self: { name: 'self', ip: '127.0.0.1', port, bindPort: port } })
  socket.on('message', (packet) => lone.receive(packet, agent.ip))
  /** Sends three events, and returns the lengths of all packets. */
  const send = () => {
    const outgoing = new ByteBuffer()
    const events = [3, 2, 1].map((time) => eventMessage(time, 400))
    addOutgoing(outgoing, makeCompound(events), agent.ip, 7946, 'crc')
    lone.mail({ type: 'send', bytes: outgoing.take() })
    return lone.packets.splice(0).map(({ packet }) => {
      socket.send(packet, 7946, agent.ip)
      return packet.length
    })
  }
  const first = send()
  assert.equal(first.length, 4, 'the events in two packets, a short ping and a full one')
  assert.equal(Math.max(...first), 1_400)
  await eventually('long packets go whole', () => {
    const [length, ...more] = send()
    return length > 1_200 && more.length === 0
  })
  assert.doesNotMatch(agent.output, /\[ERR\]|\[WARN\] memberlist/)
})

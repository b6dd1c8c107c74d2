/** The sizes of real packets, measured on the way, and responses that are too long for a packet. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { type Cluster, type ClusterOptions, PacketTooLarge } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { listed, threadedMember } from '../../../support/processes/pool.ts'
import { WireTap } from '../../../support/processes/wire-tap.ts'

/** A member behind a tap that records all that is sent to it. */
async function tapped(t: TestContext, options: ClusterOptions): Promise<[Cluster, WireTap]> {
  const ip = freshIp()
  const tap = await WireTap.start(t, `${ip}:7946`)
  const member = await threadedMember(t, {
    bind: `${ip}:7946`,
    advertise: tap.address,
    threads: 'none',
    ...options,
  })
  return [member, tap]
}

const KEY = randomBytes(32)
const CASES: [what: string, options: ClusterOptions][] = [
  ['plain', { udpBufferSize: 1_400 }],
  [
    'with label, encryption and compression',
    { udpBufferSize: 900, label: 'east-cluster', encryptionKeys: [KEY] },
  ],
  [
    'with label and encryption',
    { udpBufferSize: 1_100, label: 'e', encryptionKeys: [KEY], compression: false },
  ],
]

for (const [what, options] of CASES) {
  test(`sends no datagram above udpBufferSize, ${what}`, async (t) => {
    const members: Cluster[] = []
    const taps: WireTap[] = []
    for (const nodeName of ['a', 'b', 'c']) {
      const tags = { noise: randomBytes(180).toString('hex') }
      const [member, tap] = await tapped(t, { nodeName, tags, gossipInterval: 20, ...options })
      if (members.length > 0) await member.join([taps[0].address])
      members.push(member)
      taps.push(tap)
    }
    const received = new Set<string>()
    members[2].on('user-event', ({ name }) => received.add(name))
    for (let i = 0; i < 300; i++) {
      await members[i % 3].userEvent(`e${i}`, randomBytes(20 + ((i * 37) % 400)))
    }
    await Promise.all(
      members.map((member, i) => member.setTags({ noise: randomBytes(150 + i).toString('hex') })),
    )
    await eventually('the events are heard', () => received.size > 250)
    const lengths = taps.flatMap(({ packets }) => packets.map(({ length }) => length))
    const { udpBufferSize = 0 } = options
    assert.ok(lengths.length > 50, `${lengths.length} packets`)
    const longest = Math.max(...lengths)
    assert.ok(longest <= udpBufferSize, `${longest}`)
    assert.ok(
      longest > 0.9 * udpBufferSize,
      `${longest}: packets were filled, so that the bound was put to the test`,
    )
  })
}

test('rejects a response that fits its limit but no packet', async (t) => {
  const options = { threads: 'none', queryResponseSizeLimit: 20_000, encryptionKeys: [KEY] } as const
  const asker = await threadedMember(t, { nodeName: 'asker', ...options })
  const answerer = await threadedMember(t, { nodeName: 'answerer', ...options })
  const refused = new Promise<unknown>((resolve) => {
    answerer.on('query', (query) => query.respond(new Uint8Array(10_240)).catch(resolve))
  })
  await answerer.join([`${asker.localMember().address}:${asker.localMember().port}`])
  await listed(asker, 'answerer', 'alive')
  asker.query('state', new Uint8Array(0), { nodes: ['answerer'], timeout: 20_000 })
  const error = await refused
  assert.ok(error instanceof PacketTooLarge)
  assert.ok(error.bytes > 10_240 && error.limit === 1_400 - 29 - 5, error.message)
})

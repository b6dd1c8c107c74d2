/**
 * Protocol versions that do not fit, as in memberlist's verifyProtocol: simulated peers over real
 * TCP with other ranges, and a Serf agent that lists such a peer. The join is rejected with the
 * reason `version` on either side, and no state is merged.
 */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import { JoinRefused } from 'folkmoot'
import { decodeStream, encodeTree, type Tree } from 'folkmoot/wire'
import { eventually } from '../../../support/eventually.ts'
import { ask } from '../../../support/malformed-input.ts'
import { ipv4Bytes } from '../../../support/messages.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { addressOf, lightMember, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

/** The ranges as pmin, pmax, pcur, dmin, dmax, dcur. This package has 1, 5, 2, 2, 5, 5. */
const RANGES: [what: string, versions: number[], complaint: RegExp][] = [
  ['a newer memberlist', [6, 9, 6, 2, 5, 5], /stranger speaks memberlist 6 .*memberlist 6 to 5/],
  ['a newer Serf', [1, 5, 2, 6, 8, 6], /stranger speaks memberlist 2 and serf 6.*serf 6 to 5/],
  ['an older memberlist than it reads', [1, 1, 1, 2, 5, 5], /speaks memberlist 2 .*memberlist 1 to 1/],
  ['a dialect that nobody reads', [1, 5, 7, 2, 5, 5], /stranger speaks memberlist 7 .*memberlist 1 to 5/],
  ['a Serf that nobody reads', [1, 5, 2, 2, 5, 1], /stranger speaks memberlist 2 and serf 1.*serf 2 to 5/],
]

/** The push/pull of a peer with these versions. */
function stateOf(ip: string, port: number, versions: number[]): Uint8Array {
  const node = {
    Name: 'stranger',
    Addr: ipv4Bytes(ip),
    Port: port,
    Meta: new Uint8Array(0),
    Incarnation: 1,
    State: 0,
    Vsn: Uint8Array.from(versions),
  }
  return encodeTree({
    type: 'pushPull',
    header: { Join: true, Nodes: 1, UserStateLen: 0 },
    nodes: [node],
    userState: new Uint8Array(0),
  })
}

/** A server that answers every push/pull as such a peer. */
async function stranger(t: TestContext, versions: number[]): Promise<string> {
  const ip = freshIp()
  const server = createServer((socket) => {
    const { port } = Object(server.address())
    socket.on('error', () => undefined)
    socket.once('data', () => socket.end(stateOf(ip, port, versions)))
  })
  server.listen(0, ip)
  await once(server, 'listening')
  t.after(() => server.close())
  return `${ip}:${Object(server.address()).port}`
}

async function refusal(joined: Promise<unknown>): Promise<JoinRefused> {
  const error: unknown = await joined.then(
    () => assert.fail('it was joined'),
    (reason: unknown) => reason,
  )
  assert.ok(error instanceof JoinRefused, String(error))
  assert.equal(error.reason, 'version', error.message)
  return error
}

describe('incompatible versions', { concurrency: 2 }, () => {
  for (const [what, versions, complaint] of RANGES) {
    test(`rejects a join to ${what}`, async (t) => {
      const member = await lightMember(t, { nodeName: 'folk' })
      const seed = await stranger(t, versions)
      const error = await refusal(member.join([seed]))
      assert.match(error.detail, complaint)
      assert.deepEqual(
        error.outcomes.map(({ refusal, own }) => ({ refusal, own })),
        [{ refusal: 'version', own: false }],
      )
      assert.equal(member.memberCount, 1)
    })

    test(`refuses ${what} that joins this member`, async (t) => {
      const member = await lightMember(t, { nodeName: 'folk', compression: false })
      const ip = freshIp()
      const { answer, isClosed } = await ask(member.localMember(), stateOf(ip, 7946, versions))
      assert.ok(isClosed)
      const tree: Tree = decodeStream(answer)
      assert.ok(
        tree.type === 'pushPull' && tree.nodes.length === 1,
        'it has our state, as the original gives it',
      )
      // A later push/pull shows what the first one has left.
      const friend = await lightMember(t, { nodeName: 'friend' })
      await friend.join([addressOf(member)])
      assert.equal(member.member('stranger'), undefined)
      assert.deepEqual(
        friend.members().map(({ name }) => name),
        ['folk', 'friend'],
      )
    })
  }

  test('joins by a seed that fits beside one that does not', async (t) => {
    const member = await lightMember(t, { nodeName: 'folk' })
    const friend = await lightMember(t, { nodeName: 'friend' })
    const seed = await stranger(t, [6, 9, 6, 2, 5, 5])
    const { outcomes } = await member.join([seed, addressOf(friend)])
    assert.deepEqual(
      outcomes.map(({ reached, refusal }) => ({ reached, refusal })),
      [
        { reached: false, refusal: 'version' },
        { reached: true, refusal: undefined },
      ],
    )
  })
})

/** Sends a member an alive message about a peer with other versions. */
async function sendAlive(t: TestContext, address: string): Promise<void> {
  const [host, port] = address.split(':')
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  const fields = {
    Node: 'stranger',
    Addr: ipv4Bytes(freshIp()),
    Port: 7946,
    Meta: new Uint8Array(0),
    Incarnation: 1,
    Vsn: Uint8Array.from([6, 9, 6, 2, 5, 5]),
  }
  const bytes = encodeTree({ type: 'message', name: 'alive', fields })
  await new Promise<unknown>((resolve) => socket.send(bytes, Number(port), host, resolve))
}

describe('a cluster with a member of other versions in it', WITH_SERF, () => {
  test('joins no Serf agent that lists a member with other versions', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const member = await lightMember(t, { nodeName: 'folk' })
    await sendAlive(t, agent.address)
    await agent.shows('stranger', (stranger) => stranger)
    const error = await refusal(member.join([agent.address]))
    assert.match(error.detail, /memberlist/)
    await assert.rejects(agent.join([addressOf(member)]), /incompatible/)
    assert.equal(member.memberCount, 1)
    assert.equal(await agent.member('folk'), undefined)
  })

  test('joins no Serf agent while it lists a member with other versions itself', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const member = await lightMember(t, { nodeName: 'folk' })
    await sendAlive(t, addressOf(member))
    await eventually('we list the stranger', () => member.member('stranger'))
    await refusal(member.join([agent.address]))
    await assert.rejects(agent.join([addressOf(member)]), /incompatible/)
    assert.equal(member.member('agent'), undefined)
    assert.equal(await agent.member('folk'), undefined)
  })
})

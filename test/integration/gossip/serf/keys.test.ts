/** Key rotations in a cluster with Serf agents: by either kind, under traffic, and with a member down. */

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Cluster, RotationStopped } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import {
  addressOf,
  DETECTING,
  joinAgents,
  lightMember,
  listed,
  userEvents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const keyOf = () => randomBytes(32).toString('base64')
/** The counters of packets and streams that no key could decrypt. */
const UNDECRYPTED = [
  'drop.decrypt',
  'drop.stream-decrypt',
  'drop.stream-encrypted',
  'drop.stream-unencrypted',
]
/** The time between the use of a new key and the removal of the old one, for packets in flight. */
const GRACE_MS = 1_500

/** Two agents and a member with one key, each with a keyring file. */
async function encryptedCluster(t: TestContext, key: string) {
  const folder = folderOf(t)
  const agents = await Promise.all(
    ['agent-1', 'agent-2'].map((name) => {
      writeFileSync(join(folder, name), JSON.stringify([key]))
      return SerfAgent.start(t, { name, keyringFile: join(folder, name) })
    }),
  )
  await agents[1].join([agents[0].address])
  const keyringFile = join(folder, 'folk')
  const member = await lightMember(t, {
    nodeName: 'folk',
    encryptionKeys: [key],
    keyringFile,
    queryTimeoutMult: 100,
    ...DETECTING,
  })
  await joinAgents(member, agents)
  const keysIn = (name: string): string[] => JSON.parse(readFileSync(join(folder, name), 'utf8'))
  return { agents, member, keysIn }
}

/** The number of packets and streams that the member, and each agent, could not decrypt. */
async function undecrypted(member: Cluster, agents: readonly SerfAgent[]): Promise<number[]> {
  const { detector, gossip } = await member.stats()
  const ours = UNDECRYPTED.reduce((sum, name) => sum + (detector[name] ?? 0) + (gossip[name] ?? 0), 0)
  return [ours, ...agents.map(({ output }) => output.match(/\[(?:ERR|WARN)\].*crypt/gi)?.length ?? 0)]
}

/** Sends events from the member and from an agent until `action` has settled. Returns their names. */
async function underTraffic(member: Cluster, agent: SerfAgent, action: Promise<void>): Promise<string[]> {
  const sent: string[] = []
  const done = action.then(() => true)
  // The loop may be sending when the action fails.
  done.catch(() => undefined)
  while (!(await Promise.race([done, sleep(100, false)]))) {
    const name = `event-${sent.length}`
    if (sent.length % 5 === 4) await agent.event(name, '', { coalesce: false })
    else await member.userEvent(name, '')
    sent.push(name)
  }
  return sent
}

describe('keys', WITH_SERF, () => {
  test('rotates by a member and by an agent, and loses no packet', async (t) => {
    const [first, second] = [keyOf(), keyOf()]
    const { agents, member, keysIn } = await encryptedCluster(t, keyOf())
    const keyrings = () => ['agent-1', 'agent-2', 'folk'].map(keysIn)
    const monitor = await agents[1].monitor(t)
    const received = userEvents(member)
    const rotate = async () => {
      assert.deepEqual(await member.keys.rotate(first, { grace: GRACE_MS }), { removed: 1 })
      assert.deepEqual(keyrings(), [[first], [first], [first]])
      await agents[1].changeKey('install', second)
      await agents[1].changeKey('use', second)
      await sleep(GRACE_MS)
      await agents[1].changeKey('remove', first)
    }
    const sent = await underTraffic(member, agents[0], rotate())
    assert.deepEqual(keyrings(), [[second], [second], [second]])
    assert.deepEqual(await agents[0].keys(), { [second]: 3 })
    assert.deepEqual((await member.keys.list()).primaryKeys, { [second]: 3 })
    for (const names of [() => received, () => monitor.userEvents.map(({ name }) => name)]) {
      await eventually('all events arrive', () => names().length >= sent.length, { within: 60_000 })
      assert.deepEqual(names().toSorted(), sent.toSorted())
    }
    assert.deepEqual(await undecrypted(member, agents), [0, 0, 0])

    // A packet under an unknown key shows that both kinds would have been noticed.
    const socket = createSocket('udp4')
    t.after(() => socket.close())
    for (const address of [addressOf(member), ...agents.map((agent) => agent.address)]) {
      const [ip, port] = address.split(':')
      socket.send(Buffer.concat([Buffer.of(1), Buffer.alloc(60, 7)]), Number(port), ip)
    }
    await eventually(
      'all count the packet',
      async () => (await undecrypted(member, agents)).join() === '1,1,1',
    )
  })

  test('stops a rotation while a member is down, and finishes it later', async (t) => {
    const key = keyOf()
    const { agents, member, keysIn } = await encryptedCluster(t, key)
    const bind = agents[1].address
    await agents[1].kill()
    await listed(member, 'agent-2', 'failed')
    const stopped = await member.keys.rotate().catch((error: unknown) => error)
    assert.ok(stopped instanceof RotationStopped)
    assert.deepEqual([stopped.step, stopped.members], ['install', ['agent-2']])
    const ring = join(folderOf(t), 'ring')
    writeFileSync(ring, JSON.stringify([key]))
    const back = await SerfAgent.start(t, { name: 'agent-2', bind, keyringFile: ring })
    await back.join([addressOf(member)])
    await listed(member, 'agent-2', 'alive')
    await member.keys.rotate(stopped.key, { grace: 500 })
    const last = Buffer.from(stopped.key).toString('base64')
    assert.deepEqual(keysIn('folk'), [last])
    assert.deepEqual(await back.keys(), { [last]: 3 })
  })
})

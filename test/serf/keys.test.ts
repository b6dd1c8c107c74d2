/**
 * A key rotation in a mixed cluster that a dead member stops. Rotations under traffic are tested in
 * random-pool-record.ts.
 */

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { type Cluster, RotationStopped } from 'folkmoot'
import { folderOf } from '../helpers/local.ts'
import { addressOf, listed, startMember } from '../helpers/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../helpers/processes/serf-agent.ts'

const keyOf = () => randomBytes(32).toString('base64')

async function mixedPool(t: TestContext, key: string, names: { agents: string[]; members: string[] }) {
  const folder = folderOf(t)
  const ringOf = (name: string) => join(folder, name)
  const agents: SerfAgent[] = []
  for (const name of names.agents) {
    writeFileSync(ringOf(name), JSON.stringify([key]))
    agents.push(await SerfAgent.start(t, { name, keyringFile: ringOf(name) }))
  }
  const members: Cluster[] = []
  for (const nodeName of names.members) {
    const options = {
      nodeName,
      encryptionKeys: [key],
      keyringFile: ringOf(nodeName),
      threads: 'none' as const,
    }
    const member = await startMember(t, options)
    await member.join([agents[0].address])
    members.push(member)
  }
  for (const agent of agents.slice(1)) await agent.join([agents[0].address])
  const all = [...names.agents, ...names.members]
  for (const member of members) for (const name of all) await listed(member, name, 'alive', 40_000)
  const keysIn = (name: string): string[] => JSON.parse(readFileSync(ringOf(name), 'utf8'))
  return { agents, members, keysIn, all }
}

describe('keys', { skip: withoutSerf }, () => {
  test('stops a rotation while a member is down, and finishes it later', async (t) => {
    const key = keyOf()
    const names = { agents: ['agent-1', 'agent-2'], members: ['folk-1'] }
    const { agents, members, keysIn } = await mixedPool(t, key, names)
    const [member] = members
    const bind = agents[1].address
    await agents[1].kill()
    await listed(member, 'agent-2', 'failed', 40_000)
    const stopped = await member.keys.rotate().catch((error: unknown) => error)
    assert.ok(stopped instanceof RotationStopped)
    assert.deepEqual([stopped.step, stopped.members], ['install', ['agent-2']])
    const ring = join(folderOf(t), 'ring')
    writeFileSync(ring, JSON.stringify([key]))
    const back = await SerfAgent.start(t, { name: 'agent-2', bind, keyringFile: ring })
    await back.join([addressOf(member)])
    await listed(member, 'agent-2', 'alive', 40_000)
    await member.keys.rotate(stopped.key, { grace: 500 })
    const last = Buffer.from(stopped.key).toString('base64')
    assert.deepEqual(keysIn('folk-1'), [last])
    assert.deepEqual(await back.keys(), { [last]: 3 })
  })
})

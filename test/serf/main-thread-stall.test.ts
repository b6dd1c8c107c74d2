/**
 * A main thread that hangs, and a process that is stopped, as Serf agents see them. Also round-trip
 * times on both sides.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { eventually } from '../helpers/eventually.ts'
import { freshIp } from '../helpers/networks/addresses.ts'
import { MemberProcess } from '../helpers/processes/member-process.ts'
import { startMember, twoAgents } from '../helpers/processes/pool.ts'
import { type SerfAgent, withoutSerf } from '../helpers/processes/serf-agent.ts'

const run = promisify(execFile)

/** Log lines in which an agent suspects or declares dead any member except `name`. */
function suspicionsOfOthers(agent: SerfAgent, name: string): string[] {
  return agent.output
    .split('\n')
    .filter((line) => /Suspect|Marking|EventMemberFailed/.test(line) && !line.includes(name))
}

function tagOf(agent: SerfAgent, name: string): Promise<string | undefined> {
  return agent.member(name).then((member) => member?.tags['host-stalled'])
}

describe('a host that hangs', { skip: withoutSerf }, () => {
  test('shows a tag while the main thread hangs with hostStall tag', async (t) => {
    const [agent] = await twoAgents(t, 'local')
    const host = await MemberProcess.start(t, {
      nodeName: 'hangs-tagged',
      bind: `${freshIp()}:0`,
      profile: 'local',
      hostStall: { after: 1_000, action: 'tag' },
    })
    await host.join([agent.address])
    await agent.sees('hangs-tagged', 'alive')
    const busy = host.work('block', 6_000)
    await eventually('the tag is there', async () => (await tagOf(agent, 'hangs-tagged')) === 'true')
    await busy
    await eventually('the tag is gone', async () => (await tagOf(agent, 'hangs-tagged')) === undefined)
    assert.ok(!/EventMemberFailed: hangs-tagged/.test(agent.output))
  })

  test('appears as failed while the main thread hangs with hostStall fail', async (t) => {
    const [agent, other] = await twoAgents(t, 'local')
    const host = await MemberProcess.start(t, {
      nodeName: 'hangs-failed',
      bind: `${freshIp()}:0`,
      profile: 'local',
      hostStall: { after: 500, action: 'fail' },
    })
    await host.join([agent.address])
    await agent.sees('hangs-failed', 'alive')
    const busy = host.work('block', 14_000)
    await agent.sees('hangs-failed', 'failed', 30_000)
    await busy
    await agent.sees('hangs-failed', 'alive', 60_000)
    for (const judge of [agent, other]) assert.deepEqual(suspicionsOfOthers(judge, 'hangs-failed'), [])
  })
})

describe('a process that is stopped', { skip: withoutSerf }, () => {
  test('suspects no member after it was stopped', async (t) => {
    const agents = await twoAgents(t, 'local')
    const host = await MemberProcess.start(t, {
      nodeName: 'stopped',
      bind: `${freshIp()}:0`,
      profile: 'local',
    })
    await host.join([agents[0].address])
    for (const agent of agents) await agent.sees('stopped', 'alive')
    await sleep(2_000)
    host.signal('SIGSTOP')
    await sleep(8_000)
    host.signal('SIGCONT')
    for (const agent of agents) await agent.sees('stopped', 'alive', 60_000)
    await sleep(2_000)
    for (const agent of agents) assert.deepEqual(suspicionsOfOthers(agent, 'stopped'), [])
    assert.deepEqual(await host.failures(), [])
    const members = await host.members()
    assert.ok(members.every(({ status }) => status === 'alive'))
  })
})

describe('round trips', { skip: withoutSerf }, () => {
  test('estimates round-trip times as Serf agents do', async (t) => {
    const [agent, other] = await twoAgents(t, 'local')
    const member = await startMember(t, { nodeName: 'placed' })
    await member.join([agent.address])
    const ours = await eventually('we know the round trip', () => member.rtt('agent-one'), { within: 30_000 })
    assert.ok(ours > 0 && ours < 1_000, `${ours} ms`)
    await eventually('between two others too', () => member.rtt('agent-one', 'agent-two'), { within: 30_000 })
    const told = await eventually(
      'the agent knows it',
      async () => {
        const rtt = run('serf', ['rtt', `-rpc-addr=${agent.rpc}`, 'placed']).catch(() => undefined)
        return /rtt: ([\d.]+) ms/.exec((await rtt)?.stdout ?? '')?.[1]
      },
      { within: 30_000 },
    )
    assert.ok(Number(told) > 0, `${told} ms`)
    const near = await member.nearest({ count: 2 })
    assert.deepEqual(near.map(({ member: { name } }) => name).sort(), ['agent-one', 'agent-two'])
    assert.ok((await member.ping('agent-two')).rtt < 5_000)
    const paths = await member.paths()
    assert.deepEqual(
      paths.map(({ status }) => status),
      ['UDP works', 'UDP works'],
    )
    assert.ok(other.isRunning)
  })
})

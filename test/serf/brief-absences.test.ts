/**
 * What is no failure, in a cluster of our members and Serf agents: an agent that is restarted in
 * place, and a member whose threads crash while its main thread is busy. The others would know of a
 * process that has ended for good within half a second.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { kill, killAtExit } from '../../harness/processes/child-process.ts'
import { eventually } from '../helpers/eventually.ts'
import { freshIp } from '../helpers/networks/addresses.ts'
import { addressOf, listed, memberEvents, startMember } from '../helpers/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../helpers/processes/serf-agent.ts'

const RESTARTS = 10
/** Milliseconds without the agent. After three seconds of refusals it would be declared dead. */
const AWAY = 2_000
/**
 * Milliseconds after which it is certain that an agent holds no connection by which it is watched.
 * Until then its refusals are no evidence.
 */
const UNWATCHED = 16_000
const PROGRAM = new URL('../helpers/programs/blocked-crash.js', import.meta.url)

async function threeMembers(t: TestContext, seed: string): Promise<Cluster[]> {
  const members = await Promise.all(
    ['one', 'two', 'three'].map((nodeName) => startMember(t, { nodeName, threads: 'one', profile: 'lan' })),
  )
  for (const member of members) await member.join([seed])
  return members
}

test('reports no failure of an agent that is restarted in place', { skip: withoutSerf }, async (t) => {
  const judge = await SerfAgent.start(t, { name: 'judge', profile: 'lan' })
  const members = await threeMembers(t, judge.address)
  const options = { name: 'restarted', profile: 'lan', bind: `${freshIp()}:7946` } as const
  const heard = members.map(memberEvents)
  for (let i = 0; i <= RESTARTS; i++) {
    const agent = await SerfAgent.start(t, options)
    await agent.join([judge.address])
    for (const member of members) await listed(member, 'restarted', 'alive')
    await sleep(i === 0 ? UNWATCHED : AWAY)
    assert.deepEqual([await agent.failures(), agent.conflicts], [[], []])
    if (i === RESTARTS) break
    await agent.kill()
    await sleep(AWAY)
  }
  for (const events of heard) assert.ok(!events.includes('member-failed restarted'), events.join())
  assert.deepEqual([await judge.failures(), judge.conflicts], [[], []])
})

test('reports no failure of a member whose threads crash beside a busy main thread', {
  skip: withoutSerf,
}, async (t) => {
  const judge = await SerfAgent.start(t, { name: 'judge', profile: 'lan' })
  const members = await threeMembers(t, judge.address)
  const heard = members.map(memberEvents)
  const args = [PROGRAM.pathname, 'crashing', `${freshIp()}:7946`, addressOf(members[0])]
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  killAtExit(child)
  t.after(() => kill(child))
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const says = (text: string) => eventually(`«${text}» in ${output}`, () => output.includes(text))
  await says('joined')
  for (const member of members) await listed(member, 'crashing', 'alive')
  for (const actor of ['detector', 'gossip', 'dispatch']) {
    child.stdin.write('\n')
    await says(`${actor} is back`)
    for (const member of members) await listed(member, 'crashing', 'alive')
  }
  for (const events of heard) assert.ok(!events.includes('member-failed crashing'), events.join())
  assert.deepEqual([await judge.failures(), judge.conflicts], [[], []])
})

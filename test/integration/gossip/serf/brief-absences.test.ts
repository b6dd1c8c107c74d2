/**
 * An agent that is restarted in place is not a failure, although members detect a process that has
 * exited for good within half a second.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { freshIp } from '../../../support/networks/addresses.ts'
import { addressOf, lightMember, listed, memberEvents } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX, scaled } from '../../../support/scale.ts'

const RESTARTS = scaled(IS_FULL_MATRIX ? 10 : 2)
/** Milliseconds without the agent. After three seconds of refusals it would be declared dead. */
const AWAY = IS_FULL_MATRIX ? 2_000 : 1_000
/**
 * Milliseconds after which it is certain that an agent holds no connection by which it is watched.
 * Until then its refusals are no evidence.
 */
const UNWATCHED = 16_000

test('reports no failure of an agent that is restarted in place', { skip: withoutSerf }, async (t) => {
  const judge = await SerfAgent.start(t, { name: 'judge' })
  const members = await Promise.all(['one', 'two', 'three'].map((nodeName) => lightMember(t, { nodeName })))
  for (const member of members) await member.join([judge.address])
  const options = { name: 'restarted', bind: `${freshIp()}:7946` } as const
  const heard = members.map(memberEvents)
  for (let i = 0; i <= RESTARTS; i++) {
    const agent = await SerfAgent.start(t, options)
    await agent.join([judge.address, ...members.map(addressOf)])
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

/**
 * Isolation, the main promise of this package: a member stays alive while its main thread is
 * blocked. A member with `threads: 'none'` must not, which proves that each test can fail.
 */

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { freshIp } from '../../../support/networks/addresses.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { pingInProcess } from '../../../support/processes/pinger-process.ts'
import {
  DETECTING,
  lightMember,
  listed,
  memberEvents,
  REPEATING,
  twoAgents,
} from '../../../support/processes/pool.ts'
import { type SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX, SCALE, scaled } from '../../../support/scale.ts'

/** The duration of each kind of work that keeps a processor busy. */
const BUSY_MS = scaled(12_000)
const TURN_MS = 20
/** The bound of the 99th percentile of ack times. Only `SCALE` checks it, on an idle machine. */
const MAX_ACK_MS = 50

/** The log lines in which an agent suspects `name`, or declares it dead. */
function suspicions(agents: readonly SerfAgent[], name: string): string[] {
  return agents
    .flatMap(({ output }) => output.split('\n'))
    .filter((line) => /Suspect|Marking|EventMemberFailed/.test(line) && line.includes(name))
}

async function startHost(t: TestContext, agents: readonly SerfAgent[], threads: 'per-actor' | 'none') {
  const options = { nodeName: `host-${threads}`, threads, bind: `${freshIp()}:0`, ...REPEATING }
  const host = await MemberProcess.start(t, options)
  await host.join(agents.map(({ address }) => address))
  for (const agent of agents) await agent.sees(host.name, 'alive')
  return host
}

describe('a busy host', { skip: withoutSerf }, () => {
  test('stays alive with its own threads while the main thread and those of libuv are blocked', async (t) => {
    const agents = await twoAgents(t)
    const hosts = await Promise.all([startHost(t, agents, 'per-actor'), startHost(t, agents, 'none')])
    const [isolated, exposed] = hosts
    const observer = await lightMember(t, { nodeName: 'observer', ...DETECTING })
    await observer.join([...agents, ...hosts].map(({ address }) => address))
    const received = memberEvents(observer)

    const resumes = hosts.map((host) => host.hang())
    const pinger = await pingInProcess(t, hosts)
    for (const agent of agents) await agent.sees(exposed.name, 'failed')
    await listed(observer, exposed.name, 'failed')
    const acks = await pinger.stop()
    const isAnswered = acks.map(({ p50 }) => Number.isFinite(p50))
    assert.deepEqual(isAnswered, [true, false], JSON.stringify(acks))
    await Promise.all(resumes.map((resume) => resume()))

    // The member that was declared failed answers again, and refutes that.
    for (const agent of agents) await agent.sees(exposed.name, 'alive')
    for (const agent of agents) assert.ok(!(await agent.failures()).includes(isolated.name), agent.output)
    assert.ok(!received.includes(`member-failed ${isolated.name}`))
    assert.deepEqual(
      (await isolated.failures()).filter((name) => name !== exposed.name),
      [],
    )
  })

  // These keep all processors busy, so CI does not run them beside other tests.
  for (const work of IS_FULL_MATRIX || SCALE > 1 ? (['block', 'flood', 'chatter', 'turns'] as const) : []) {
    test(`is never suspected with its own threads (work: ${work})`, async (t) => {
      const agents = await twoAgents(t)
      const hosts = await Promise.all([startHost(t, agents, 'per-actor'), startHost(t, agents, 'none')])
      const pinger = await pingInProcess(t, hosts)
      await Promise.all(hosts.map((host) => host.work(work, BUSY_MS)))
      const [isolated, exposed] = await pinger.stop()
      t.diagnostic(JSON.stringify([isolated, exposed]))
      assert.deepEqual(suspicions(agents, isolated.name), [])
      assert.ok(isolated.p50 < exposed.p50)
      if (SCALE > 1) assert.ok(isolated.p99 < MAX_ACK_MS)
      // A short turn ends long before a peer notices. It delays each ack that waits for it.
      if (work === 'turns') assert.ok(exposed.p50 > TURN_MS / 4)
      else assert.notDeepEqual(suspicions(agents, exposed.name), [])
    })
  }
})

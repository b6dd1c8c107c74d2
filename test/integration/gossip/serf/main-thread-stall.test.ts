/**
 * A main thread that hangs, and a process that is stopped, as Serf agents see them. `SCALE` makes
 * both longer, and checks the delays too, which needs an idle machine.
 */

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { twoAgents, WITH_SERF } from '../../../support/processes/pool.ts'
import type { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { SCALE, scaled } from '../../../support/scale.ts'

const STALL_AFTER_MS = scaled(1_000)
/** The time in which the tag must appear and disappear. */
const MAX_TAG_DELAY_MS = 2_000
/** Two probe intervals, the longest suspicion in a cluster of three, and the polling. */
const MAX_DETECTION_MS = 2_000 + 24_000 + 2_000
/** How long a process stays stopped after it was declared failed. */
const STOPPED_MS = scaled(3_000) - 3_000
const WITHIN_MS = STALL_AFTER_MS + 60_000

async function hostWithAgents(t: TestContext, options: Omit<ClusterOptions, 'nodeName'>) {
  const agents = await twoAgents(t)
  const host = await MemberProcess.start(t, {
    nodeName: 'host',
    threads: 'one',
    bind: `${freshIp()}:0`,
    ...options,
  })
  await host.join(agents.map(({ address }) => address))
  for (const agent of agents) await agent.sees('host', 'alive')
  return { agents, host }
}

/** Waits until each agent passes a check, and returns the milliseconds that this took. */
async function timeUntil(
  agents: readonly SerfAgent[],
  check: (agent: SerfAgent) => Promise<unknown>,
): Promise<number> {
  const from = performance.now()
  await Promise.all(agents.map(check))
  return performance.now() - from
}

/** Asserts that the host has accused neither agent: each would have refuted it. */
async function assertNobodyAccused(host: MemberProcess, agents: readonly SerfAgent[]): Promise<void> {
  const acked = async () => (await host.stats()).detector['probe.acked-direct'] ?? 0
  const before = await acked()
  await eventually('the host has probed both agents again', async () => (await acked()) >= before + 2)
  for (const { output } of agents) assert.doesNotMatch(output, /Refuting a \w+ message \(from: host\)/)
  assert.deepEqual(await host.failures(), [])
  assert.deepEqual(await host.listed('alive'), ['agent-one', 'agent-two', 'host'])
}

describe('a stalled host', WITH_SERF, () => {
  test('shows a tag while the main thread hangs with hostStall tag', async (t) => {
    const { agents, host } = await hostWithAgents(t, { hostStall: { after: STALL_AFTER_MS, action: 'tag' } })
    const showsTag = (value: string | undefined) =>
      timeUntil(agents, (agent) =>
        agent.shows('host', (one) => one?.tags['host-stalled'] === value, WITHIN_MS),
      )
    const resume = host.hang()
    const shownAfter = (await showsTag('true')) - STALL_AFTER_MS
    await resume()
    const goneAfter = await showsTag(undefined)
    if (SCALE > 1)
      assert.ok(Math.max(shownAfter, goneAfter) <= MAX_TAG_DELAY_MS, `${shownAfter}, ${goneAfter} ms`)
    for (const { output } of agents) {
      assert.doesNotMatch(output, /EventMemberFailed: host/)
      assert.equal(output.match(/EventMemberJoin: host/g)?.length, 1)
    }
  })

  test('appears as failed while the main thread hangs with hostStall fail', async (t) => {
    const { agents, host } = await hostWithAgents(t, { hostStall: { after: STALL_AFTER_MS, action: 'fail' } })
    const resume = host.hang()
    const failedAfter = await timeUntil(agents, (agent) => agent.sees('host', 'failed', WITHIN_MS))
    assert.ok(failedAfter >= STALL_AFTER_MS, `already after ${failedAfter} ms`)
    if (SCALE > 1) assert.ok(failedAfter <= STALL_AFTER_MS + MAX_DETECTION_MS, `after ${failedAfter} ms`)
    await resume()
    for (const agent of agents) await agent.sees('host', 'alive')
    await assertNobodyAccused(host, agents)
  })

  test('suspects no member after it was stopped', async (t) => {
    const { agents, host } = await hostWithAgents(t, {})
    host.signal('SIGSTOP')
    for (const agent of agents) await agent.sees('host', 'failed')
    await sleep(STOPPED_MS)
    host.signal('SIGCONT')
    for (const agent of agents) await agent.sees('host', 'alive')
    await assertNobodyAccused(host, agents)
  })
})

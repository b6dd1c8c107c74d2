/**
 * Members and Serf agents in real networks with firewalls and packet loss: which members stay
 * alive, which are declared dead, and what the members report about their paths. Rules apply to
 * two of four members.
 *
 *     our-observer    real-observer    without firewall
 *     our-blocked     real-blocked     behind the firewall
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MemberPath } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import {
  type FirewallRule,
  type Machine,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive, joinAll, type TestMember } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const WAIT = { within: 60_000, every: 500 }

/**
 * A refutation cannot pass most of these firewalls, so one late ack would end in a failure. Only a
 * release tests with the default timeouts. Elsewhere the paths show that the probes succeed.
 */
const STAY_ALIVE: Timing = IS_FULL_MATRIX ? 'default' : 'long'
type Timing = 'default' | 'long'

/** Waits longer than a default suspicion that another member confirms. */
const outlastSuspicion = () => sleep(STAY_ALIVE === 'default' ? 8_000 : 0)

interface Pool {
  network: VirtualNetwork
  /** The machines of the members without firewall. */
  first: Machine
  second: Machine
  /** The machines of the members behind the firewall. */
  ours: Machine
  real: Machine
  ourObserver: MemberProcess
  realObserver: SerfAgent
  ourBlocked: MemberProcess
  realBlocked: SerfAgent
  all: readonly TestMember[]
}

async function assemble(
  t: TestContext,
  rules: readonly FirewallRule[] = [],
  timing: Timing = STAY_ALIVE,
): Promise<Pool> {
  const network = new VirtualNetwork(t)
  const [first, second, ours, real] = [network.add(), network.add(), network.add(), network.add()]
  network.drop(...rules)
  const options = {
    threads: 'none',
    reconnectInterval: 1_000,
    ...(timing === 'long' && { suspicionMult: 100 }),
  } as const
  const profile = timing === 'long' ? 'wan' : 'lan'
  const member = (nodeName: string, { ip, namespace }: Machine) =>
    MemberProcess.start(t, { nodeName, namespace, bind: `${ip}:7946`, ...options })
  const agent = (name: string, machine: Machine) =>
    SerfAgent.run(t, { name, ...machine, flags: [`-profile=${profile}`, '-log-level=debug'] })
  const [ourObserver, realObserver, ourBlocked, realBlocked] = await Promise.all([
    member('our-observer', first),
    agent('real-observer', second),
    member('our-blocked', ours),
    agent('real-blocked', real),
  ])
  const all = [ourObserver, realObserver, ourBlocked, realBlocked]
  await joinAll(all)
  return { network, first, second, ours, real, ourObserver, realObserver, ourBlocked, realBlocked, all }
}

/** Waits until a member reports these paths to others. */
async function paths(of: MemberProcess, wanted: Record<string, MemberPath['status']>): Promise<void> {
  let seen = ''
  await eventually(
    `paths of ${of.name}`,
    async () => {
      const found = await of.paths()
      seen = JSON.stringify(found)
      return Object.entries(wanted).every(([name, status]) =>
        found.some((path) => path.name === name && path.status === status),
      )
    },
    WAIT,
  ).catch((error: Error) => {
    throw new Error(`${error.message}: ${seen}`)
  })
}

async function healed({ network, all, ourObserver, ourBlocked }: Pool): Promise<void> {
  network.drop()
  await allAlive(all)
  for (const one of [ourObserver, ourBlocked]) {
    const others = all.filter((other) => other !== one)
    await paths(one, Object.fromEntries(others.map(({ name }) => [name, 'UDP works'])))
  }
}

async function nobodyFailed(all: readonly TestMember[]): Promise<void> {
  for (const one of all) assert.deepEqual(await one.failures(), [], `${one.name} saw somebody fail`)
}

describe('firewalls and loss', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  const cases: {
    what: string
    rule(member: Machine): FirewallRule
    cause: MemberPath['status']
    isReleaseOnly?: true
  }[] = [
    {
      what: 'out of two members',
      rule: (member) => ({ from: member }),
      cause: 'its packets come, ours stay without an answer',
    },
    // The blocked members can accuse the others, whose refutations must then be in time.
    { what: 'into two members', rule: (member) => ({ to: member }), cause: 'no answer', isReleaseOnly: true },
  ]
  for (const { what, rule, cause, isReleaseOnly } of cases) {
    test(`says '${cause}' behind such a firewall`, async (t) => {
      const network = new VirtualNetwork(t)
      const machines = [network.add(), network.add()]
      // Once a member is dead its peers fall silent, and it cannot tell the direction any more.
      const [observer, blocked] = await Promise.all(
        machines.map(({ ip, namespace }, i) =>
          MemberProcess.start(t, {
            nodeName: `member-${i}`,
            namespace,
            bind: `${ip}:7946`,
            threads: 'none',
            suspicionMult: 100,
          }),
        ),
      )
      await joinAll([observer, blocked])
      network.drop(rule(machines[1]))
      await paths(blocked, { [observer.name]: cause })
    })

    if (isReleaseOnly && !IS_FULL_MATRIX) continue
    test(`declares two members dead when no packet gets ${what}`, async (t) => {
      const scene = await assemble(t, [], 'default')
      const { network, ours, real, ourObserver, realObserver, ourBlocked, realBlocked } = scene
      network.drop(rule(ours), rule(real))
      const blocked = [ourBlocked.name, realBlocked.name]
      for (const observer of [ourObserver, realObserver]) {
        await eventually(
          `${observer.name} fails both`,
          async () => (await observer.listed('failed')).join() === blocked.join(),
          WAIT,
        )
        await eventually(
          `${observer.name} reports both`,
          async () => new Set(await observer.failures()).size >= blocked.length,
        )
      }
      // Checked before the firewall is removed. Afterwards the blocked members would report the
      // observers as dead until these refute it.
      for (const observer of [ourObserver, realObserver]) {
        assert.deepEqual(new Set(await observer.failures()), new Set(blocked), `seen by ${observer.name}`)
      }
      await healed(scene)
    })
  }
  const UDP_OUT_FAILS = 'UDP out fails, TCP works'
  const UDP_FAILS = 'UDP fails, TCP works'
  test('names the blocked direction when UDP does not get out', async (t) => {
    const scene = await assemble(t)
    const { network, ours, real, ourObserver, realObserver, ourBlocked, all } = scene
    network.drop({ from: ours, protocol: 'udp' }, { from: real, protocol: 'udp' })
    await outlastSuspicion()
    await paths(ourObserver, {
      'our-blocked': UDP_FAILS,
      'real-blocked': UDP_FAILS,
      'real-observer': 'UDP works',
    })
    await paths(ourBlocked, {
      'our-observer': UDP_OUT_FAILS,
      'real-observer': UDP_OUT_FAILS,
      'real-blocked': UDP_FAILS,
    })
    await nobodyFailed(all)
    const [stats, findings] = await Promise.all([ourBlocked.stats(), ourBlocked.diagnose()])
    assert.ok(stats.detector['probe.acked-stream'] > 0)
    assert.deepEqual([stats.detector['paths.impaired'], stats.detector['paths.one-way']], [3, 2])
    assert.ok(
      findings.some(
        ({ about, text }) => about === 'our-observer' && text.includes('outbound UDP to it is blocked'),
      ),
    )
    await realObserver.prints('Was able to connect to our-blocked but other probes failed')
    await healed(scene)
    await nobodyFailed(all)
  })

  test('names the blocked direction when UDP does not get in', async (t) => {
    const scene = await assemble(t)
    const { network, ours, real, ourObserver, ourBlocked, all } = scene
    network.drop({ to: ours, protocol: 'udp' }, { to: real, protocol: 'udp' })
    await outlastSuspicion()
    await paths(ourObserver, {
      'our-blocked': UDP_OUT_FAILS,
      'real-blocked': UDP_OUT_FAILS,
      'real-observer': 'UDP works',
    })
    await paths(ourBlocked, {
      'our-observer': UDP_FAILS,
      'real-observer': UDP_FAILS,
      'real-blocked': UDP_FAILS,
    })
    await nobodyFailed(all)
    await healed(scene)
    await nobodyFailed(all)
  })
  test('keeps members alive by indirect pings when one path is blocked', async (t) => {
    const scene = await assemble(t)
    const { network, first, second, ours, real, ourObserver, ourBlocked, all } = scene
    network.drop({ from: ours, to: second }, { from: real, to: first })
    await outlastSuspicion()
    await paths(ourBlocked, {
      'real-observer': 'UDP out fails, helpers reach it',
      'our-observer': 'UDP works',
    })
    await paths(ourObserver, { 'real-blocked': 'UDP fails, helpers reach it', 'our-blocked': 'UDP works' })
    await nobodyFailed(all)
    await healed(scene)
    await nobodyFailed(all)
  })
  test('keeps members alive by TCP when UDP is blocked everywhere', async (t) => {
    const scene = await assemble(t, [{ protocol: 'udp' }])
    const { realObserver, realBlocked, ourObserver, ourBlocked, all } = scene
    await outlastSuspicion()
    for (const one of [ourObserver, ourBlocked]) {
      await eventually(
        'all paths are impaired',
        async () => (await one.stats()).detector['paths.impaired'] === 3,
        WAIT,
      )
      const stats = await one.stats()
      assert.equal(stats.detector['probe.acked-direct'], undefined)
      assert.ok(stats.detector['probe.acked-stream'] > 0)
      assert.equal(stats.detector['paths.one-way'], 0)
    }
    for (const one of [realObserver, realBlocked]) await one.prints('Was able to connect to our-')
    await nobodyFailed(all)
    await healed(scene)
  })

  test('keeps all members alive when 30% of all packets are lost', async (t) => {
    const { all, ourObserver, ourBlocked } = await assemble(t, [{ protocol: 'udp', share: 30 }])
    await outlastSuspicion()
    await nobodyFailed(all)
    for (const one of [ourObserver, ourBlocked])
      await eventually(
        'lost acks are made up for, and others come',
        async () => {
          const { detector } = await one.stats()
          const helped = (detector['probe.acked-relayed'] ?? 0) + (detector['probe.acked-stream'] ?? 0)
          return helped > 0 && (detector['probe.acked-direct'] ?? 0) > 0
        },
        { within: 60_000, every: 500 },
      )
    await nobodyFailed(all)
  })
})

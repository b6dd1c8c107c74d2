/**
 * Clusters with several versions: updates of running ones, member by member, as the changelog
 * describes, and one that stays mixed.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { type Program, SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'
import { releasedFolder, withoutReleased } from '../../../support/released.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const skip = withoutNamespaces || withoutSerf || withoutReleased
/**
 * Time for several rounds of gossip, in which messages of older members about newer ones spread.
 */
const SPREAD_MS = IS_FULL_MATRIX ? 5_000 : 2_000

function previous(): Program {
  return { path: join(releasedFolder(), 'lib/folkmoot.js') }
}

describe('beside the previous release', { concurrency: 2, skip }, () => {
  // A build blocks this process, so it must not happen while a cluster runs.
  before(() => previous())

  test('replaces released members with default settings', async (t) => {
    const network = new VirtualNetwork(t)
    const machines = [network.addRouted(), network.addRouted()]
    const started: SerfAgent[] = []
    const start = async (program: Program, number: number, seed?: Machine) => {
      const agent = await SerfAgent.run(t, {
        program,
        name: `m${number}`,
        namespace: machines[number].namespace,
        flags: seed === undefined ? [] : [`-join=${seed.ip}`],
      })
      started.push(agent)
      return agent
    }
    const pool: SerfAgent[] = []
    for (const number of machines.keys())
      pool.push(await start(previous(), number, number === 0 ? undefined : machines[0]))
    await allAlive(pool)
    for (const number of pool.keys()) {
      await pool[number].interrupt()
      pool[number] = await start('folkmoot', number, machines[(number + 1) % pool.length])
      await allAlive(pool)
      await sleep(SPREAD_MS)
    }
    for (const agent of started)
      assert.deepEqual([agent.conflicts, await agent.failures()], [[], []], agent.name)
    for (const agent of pool) assert.ok(agent.isRunning, agent.name)
  })

  test('delivers the same events to both versions and to Serf', async (t) => {
    const network = new VirtualNetwork(t)
    // Two members of each version, so that one can be killed.
    const versions: Program[] = [previous(), 'folkmoot']
    const programs: Program[] = ['serf', ...versions.flatMap((program) => [program, program])]
    const machines = programs.map(() => network.addRouted())
    const pool: SerfAgent[] = []
    for (const [number, program] of programs.entries()) {
      const [{ namespace }, seed] = [machines[number], machines[0]]
      const flags = [`-bind=${machines[number].ip}`, ...(number === 0 ? [] : [`-join=${seed.ip}`])]
      pool.push(await SerfAgent.run(t, { program, name: `m${number}`, namespace, flags }))
    }
    await allAlive(pool)

    for (const [number, sender] of pool.entries()) {
      await sender.setTag('said', `by m${number}`)
      await sender.event(`event-${number}`, '', { coalesce: false })
      for (const agent of pool) {
        const hears = async () => {
          const member = await agent.member(sender.name)
          return member?.tags.said === `by m${number}` && agent.output.includes(`event-${number}`)
        }
        // What gossip has not brought to an older member comes with a push/pull, every 30 s.
        await eventually(`${agent.name} hears of ${sender.name}`, hears, { within: 90_000 })
      }
    }
    // One of each version dies.
    const killed = pool.filter((_, number) => number % 2 === 1)
    const others = pool.filter((agent) => !killed.includes(agent))
    await Promise.all(killed.map((agent) => agent.kill()))
    const dead = killed.map(({ name }) => name).sort()
    for (const agent of others) for (const name of dead) await agent.sees(name, 'failed', 60_000)
    for (const agent of others) {
      await eventually(
        `${agent.name} logs the failures`,
        async () => (await agent.failures()).length >= dead.length,
      )
      assert.deepEqual([agent.conflicts, (await agent.failures()).sort()], [[], dead], agent.name)
      assert.ok(agent.isRunning, agent.name)
    }
  })

  test('sends acks over TCP that the previous release accepts', async (t) => {
    const network = new VirtualNetwork(t)
    const [seed, machine] = [network.add(), network.add()]
    network.drop({ protocol: 'udp' })
    const start = (name: string, program: Program, { ip, namespace }: Machine, ...flags: string[]) =>
      SerfAgent.run(t, { program, name, namespace, flags: [`-bind=${ip}`, ...flags] })
    await start('new', 'folkmoot', seed)
    const agent = await start('old', previous(), machine, `-retry-join=${seed.ip}`)
    await eventually('the old member gets the ack', () => /new \(\S+\) answers over TCP/.test(agent.output))
  })
})

/**
 * Serf agents and agents of this package with default settings on one private network: joins
 * through either kind, new tags, pauses, ends, replacements by the other kind, and three minutes in
 * which a tenth of all packets is lost. No agent may log a name conflict or end by itself.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { type Program, SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

const LOSSY = 180_000
/**
 * Longer than a probe of the profile `lan` with its deadlines, and the suspicion that follows
 * in a cluster of six.
 */
const PAUSE = 9_000
const WAIT = { within: 60_000, every: 500 }

async function showTag(agents: readonly SerfAgent[], name: string, role: string): Promise<void> {
  for (const agent of agents) {
    await eventually(
      `${agent.name} shows role=${role} of ${name}`,
      async () => (await agent.members()).some((one) => one.name === name && one.tags.role === role),
      WAIT,
    )
  }
}

test('runs a mixed cluster with default settings without a name conflict', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const machines = Array.from({ length: 6 }, () => network.addRouted())
  const [seed] = machines
  const started: SerfAgent[] = []
  const start = async (program: Program, number: number, through = seed) => {
    const agent = await SerfAgent.run(t, {
      program,
      name: `m${number}`,
      namespace: machines[number].namespace,
      flags: number === 0 && through === seed ? [] : [`-join=${through.ip}`],
    })
    started.push(agent)
    return agent
  }

  // m0, m2 and m4 are Serf agents. m2 and m3 join through an agent of the other kind.
  const pool = [await start('serf', 0), await start('folkmoot', 1)]
  pool.push(
    await start('serf', 2, machines[1]),
    await start('folkmoot', 3),
    await start('serf', 4),
    await start('folkmoot', 5),
  )
  await allAlive(pool)

  await pool[0].setTag('role', 'first')
  await pool[1].setTag('role', 'second')
  await showTag(pool, 'm0', 'first')
  await showTag(pool, 'm1', 'second')

  for (const number of [2, 3]) {
    pool[number].signal('SIGSTOP')
    await sleep(PAUSE)
    pool[number].signal('SIGCONT')
    await allAlive(pool)
  }

  // One agent leaves, one is killed, and an agent of the other kind replaces each at once.
  await pool[4].interrupt()
  pool[4] = await start('folkmoot', 4)
  await pool[5].kill()
  pool[5] = await start('serf', 5)
  await allAlive(pool)
  await pool[2].kill()
  pool[2] = await start('folkmoot', 2)
  await pool[1].interrupt()
  pool[1] = await start('serf', 1)
  await allAlive(pool)

  network.drop({ share: 10, protocol: 'udp' })
  await sleep(LOSSY)
  network.drop()
  await allAlive(pool)
  await pool[3].setTag('role', 'last')
  await showTag(pool, 'm3', 'last')

  for (const agent of started) assert.deepEqual(agent.conflicts, [], agent.name)
  for (const agent of pool) assert.ok(agent.isRunning, agent.name)
})

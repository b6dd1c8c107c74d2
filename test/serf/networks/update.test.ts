/**
 * Clusters with several versions: updates of running ones, member by member, as the changelog
 * describes, and one that stays mixed.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../helpers/eventually.ts'
import { type Place, VirtualNetwork, withoutNamespaces } from '../../helpers/networks/virtual-network.ts'
import { cliOf, type Program, SerfAgent, withoutSerf } from '../../helpers/processes/serf-agent.ts'
import { allAlive } from '../../helpers/processes/test-member.ts'
import { type Release, releasedFolder, withoutReleased } from '../../helpers/released.ts'

const skip = withoutNamespaces || withoutSerf || withoutReleased
/**
 * Time for several rounds of gossip, in which messages of older members about newer ones spread.
 */
const SPREAD_TIME = 5_000

const nameOf = ({ namespace }: Place) => namespace
const programOf = (release: Release): Program => ({ path: cliOf(releasedFolder(release)) })

test('replaces released members beside Serf agents, with `advertise` set', {
  skip,
}, async (t) => {
  const released = programOf('first')
  const network = new VirtualNetwork(t)
  const places = Array.from({ length: 5 }, () => network.addRouted())
  const [first, second, third, fourth, fifth] = places
  const started: SerfAgent[] = []
  const start = async (program: Program, place: Place, ...flags: string[]) => {
    const agent = await SerfAgent.run(t, { program, name: nameOf(place), namespace: place.namespace, flags })
    started.push(agent)
    return agent
  }
  // Beside released members, Serf agents that are bound to all addresses always report a name
  // conflict with themselves.
  const seed = `-join=${first.ip}`
  const pool = [
    await start('serf', first, `-bind=${first.ip}`),
    await start('serf', second, `-bind=${second.ip}`, seed),
  ]
  for (const place of [third, fourth, fifth]) pool.push(await start(released, place, seed))
  const settled = () => allAlive(pool)
  await settled()

  const killed = 3
  for (const number of [2, killed, 4]) {
    await (number === killed ? pool[number].kill() : pool[number].interrupt())
    pool[number] = await start('folkmoot', places[number], seed, `-advertise=${places[number].ip}`)
    await settled()
    await sleep(SPREAD_TIME)
  }
  await pool[2].interrupt()
  pool[2] = await start('folkmoot', third, seed)
  await settled()
  await sleep(SPREAD_TIME)

  for (const agent of started) {
    assert.deepEqual(agent.conflicts, [], agent.name)
    assert.deepEqual(
      (await agent.failures()).filter((name) => name !== nameOf(places[killed])),
      [],
      agent.name,
    )
  }
  for (const agent of pool) assert.ok(agent.isRunning, agent.name)
})

test('replaces released members with default settings', {
  skip,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const places = Array.from({ length: 3 }, () => network.addRouted())
  const started: SerfAgent[] = []
  const start = async (program: Program, number: number, seed?: Place) => {
    const agent = await SerfAgent.run(t, {
      program,
      name: `m${number}`,
      namespace: places[number].namespace,
      flags: seed === undefined ? [] : [`-join=${seed.ip}`],
    })
    started.push(agent)
    return agent
  }
  const pool = [await start(programOf('first'), 0)]
  for (const number of [1, 2]) pool.push(await start(programOf('second'), number, places[0]))
  await allAlive(pool)
  for (const number of [0, 1, 2]) {
    await pool[number].interrupt()
    pool[number] = await start('folkmoot', number, places[(number + 1) % 3])
    await allAlive(pool)
    await sleep(SPREAD_TIME)
  }
  for (const agent of started)
    assert.deepEqual([agent.conflicts, await agent.failures()], [[], []], agent.name)
  for (const agent of pool) assert.ok(agent.isRunning, agent.name)
})

test('lets all versions and Serf hear the same', {
  skip,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const programs: Program[] = [
    'serf',
    programOf('first'),
    programOf('second'),
    programOf('second'),
    'folkmoot',
    'folkmoot',
    'folkmoot',
  ]
  const places = programs.map(() => network.addRouted())
  const pool: SerfAgent[] = []
  for (const [number, program] of programs.entries()) {
    const [{ namespace }, seed] = [places[number], places[0]]
    const flags = [`-bind=${places[number].ip}`, ...(number === 0 ? [] : [`-join=${seed.ip}`])]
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
  const killed = [1, 3, 6].map((number) => pool[number])
  const others = pool.filter((agent) => !killed.includes(agent))
  await Promise.all(killed.map((agent) => agent.kill()))
  const dead = killed.map(({ name }) => name)
  for (const agent of others) for (const name of dead) await agent.sees(name, 'failed', 60_000)
  for (const agent of others) {
    assert.deepEqual([agent.conflicts, (await agent.failures()).sort()], [[], dead], agent.name)
    assert.ok(agent.isRunning, agent.name)
  }
})

test('gives released members an ack over TCP that they accept', { skip }, async (t) => {
  const network = new VirtualNetwork(t)
  const [seed, ...places] = [network.add(), network.add(), network.add()]
  network.drop({ protocol: 'udp' })
  const start = (name: string, program: Program, { ip, namespace }: Place, ...flags: string[]) =>
    SerfAgent.run(t, { program, name, namespace, flags: [`-bind=${ip}`, ...flags] })
  await start('new', 'folkmoot', seed)
  for (const [i, release] of (['first', 'second'] as const).entries()) {
    const agent = await start(release, programOf(release), places[i], `-retry-join=${seed.ip}`)
    await eventually(`${release} gets the ack`, () => /new \(\S+\) answers over TCP/.test(agent.output))
  }
})

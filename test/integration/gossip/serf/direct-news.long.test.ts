/** Above 33 members, a join, new tags and a leave reach every kind of member, although nobody forwards them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { memberEvents, REPEATING } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { type Scope, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'
import { releasedLibrary, withoutReleased } from '../../../support/released.ts'

const BYSTANDERS = 35
const KEY = Buffer.alloc(32, 'k').toString('base64')
const OPTIONS = { ...LOAD_TOLERANT, ...REPEATING, encryptionKeys: [KEY] } as const satisfies ClusterOptions
const JOINING = { state: 'joining' }
const READY = { state: 'ready' }

interface Observer {
  readonly name: string
  /** The status and the tag `state` of a member, as `alive ready`. */
  entryOf(name: string): Promise<string>
  /** The members that it has reported as failed. */
  failures(): Promise<string[]>
}

const failuresIn = (events: readonly string[]) => events.filter((event) => event.startsWith('member-failed'))

function observeMember(cluster: Cluster): Observer {
  const events = memberEvents(cluster)
  return {
    name: cluster.localMember().name,
    entryOf: async (name) => `${cluster.member(name)?.status} ${cluster.member(name)?.tags.state}`,
    failures: async () => failuresIn(events),
  }
}

function observeAgent(agent: SerfAgent): Observer {
  return {
    name: agent.name,
    async entryOf(name) {
      const member = await agent.member(name)
      return `${member?.status} ${member?.tags.state}`
    },
    failures: () => agent.failures(),
  }
}

function observeShare(process: SharingProcess, observer: string): Observer {
  return {
    name: observer,
    async entryOf(name) {
      const line = (await process.call('members')).find((member) => member.startsWith(`${name} `))
      return `${line?.slice(name.length + 1)} ${(await process.call('tags', name))?.state}`
    },
    failures: async () => failuresIn(await process.call('heard')),
  }
}

async function allSee(observers: readonly Observer[], name: string, expected: string): Promise<void> {
  for (const observer of observers) {
    let entry = ''
    await eventually(
      () => `${observer.name} lists ${name} as ${expected}, and not as ${entry}`,
      async () => {
        entry = await observer.entryOf(name)
        return entry === expected
      },
      { within: 90_000 },
    )
  }
}

async function startReleased(t: Scope, options: ClusterOptions): Promise<Cluster> {
  const released: { Cluster: typeof Cluster } = await import(releasedLibrary())
  const cluster = await released.Cluster.create({ ...options, threads: 'none' })
  t.after(() => cluster.shutdown())
  return cluster
}

/** A join on a saturated machine may end unconfirmed, so the test waits for the lists instead. */
async function join(cluster: Cluster, seed: string): Promise<void> {
  await cluster.join([seed]).catch((error: unknown) => {
    assert.equal(Object(error).code, 'ERR_JOIN_UNCONFIRMED', String(error))
  })
}

async function newsSentBy(cluster: Cluster): Promise<number> {
  return (await cluster.stats()).detector['news.sent'] ?? 0
}

test('a large cluster of all kinds of members sees each join, change of tags and leave', {
  skip: withoutSerf || withoutReleased,
}, async (t) => {
  const optionsOf = (nodeName: string) => ({ ...OPTIONS, nodeName, bind: `${freshIp()}:0`, tags: JOINING })
  // The first test that needs a release builds it, which must not stall running members.
  const old = await startReleased(t, optionsOf('old'))
  const agent = await SerfAgent.start(t, { name: 'agent', encrypt: KEY, tags: JOINING })
  const bystanders: Cluster[] = []
  for (let i = 0; i < BYSTANDERS; i++) bystanders.push(await startMember(t, optionsOf(`bystander-${i}`)))
  const observers = bystanders.map(observeMember)
  const [seed, ...others] = bystanders
  for (const member of others) await join(member, addressOf(seed))
  const share = { ...optionsOf('shared'), share: shareFolder(t), seeds: [addressOf(seed)] }
  observers.push(observeShare(await SharingProcess.start(t, share), 'shared'))
  await allSee(observers, 'shared', 'alive joining')
  await eventually('complete lists', () => bystanders.every((member) => member.members().length > BYSTANDERS))
  const [oldObserver, agentObserver] = [observeMember(old), observeAgent(agent)]
  const everybody = [...observers, oldObserver, agentObserver]

  await t.test('a Serf agent and a member of the previous release join and change their tags', async () => {
    await join(old, addressOf(seed))
    await allSee([...observers, oldObserver], 'old', 'alive joining')
    await agent.join([addressOf(seed)])
    await allSee(everybody, 'agent', 'alive joining')
    await Promise.all([old.setTags(READY), agent.setTag('state', 'ready')])
    for (const name of ['old', 'agent']) await allSee(everybody, name, 'alive ready')
  })

  for (const [name, address] of [
    ['through-member', addressOf(seed)],
    ['through-agent', agent.address],
  ])
    await t.test(`the newcomer ${name} sends its tags and its leave itself`, async (t) => {
      const newcomer = await startMember(t, optionsOf(name))
      await join(newcomer, address)
      await allSee(everybody, name, 'alive joining')
      // The join intent sets this time.
      await eventually('the same time of the join in every list', () => {
        const { statusTime } = newcomer.localMember()
        return (
          statusTime > 0 &&
          [...bystanders, old].every((member) => member.member(name)?.statusTime === statusTime)
        )
      })
      // A late newcomer gossips its join, so only the later news is counted.
      const afterJoin = await newsSentBy(newcomer)
      await newcomer.setTags(READY)
      await allSee(everybody, name, 'alive ready')
      await eventually('direct tags', async () => (await newsSentBy(newcomer)) >= afterJoin + BYSTANDERS)
      const afterTags = await newsSentBy(newcomer)
      await newcomer.leave()
      await eventually('a direct leave', async () => (await newsSentBy(newcomer)) >= afterTags + BYSTANDERS)
      await newcomer.shutdown()
      await allSee(everybody, name, 'left ready')
    })

  await t.test('the Serf agent and the member of the previous release leave', async () => {
    await old.leave()
    await old.shutdown()
    await allSee([...observers, agentObserver], 'old', 'left ready')
    await agent.leave()
    await allSee(observers, 'agent', 'left ready')
  })

  for (const { name, failures } of everybody) assert.deepEqual(await failures(), [], name)
})

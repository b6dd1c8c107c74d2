/**
 * Crashes beside Serf agents: each actor of a member throws, ends or runs out of memory, and no
 * peer reports a failure. The cluster is encrypted with a key that was installed at run time, so a
 * member that lost its keys would fail.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { ActorExited, type Cluster, type ClusterEvent, type ClusterOptions } from 'folkmoot'
import type { ActorName } from '../../../../src/errors/errors.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Fault, type Faults, plant } from '../../../support/faults/faults.ts'
import { folderOf } from '../../../support/local.ts'
import { addressOf, REPEATING, threadedMember } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const ACTORS: readonly ActorName[] = ['detector', 'gossip', 'dispatch']
/** Little memory for each thread, so that it runs out soon. */
const MEMORY_LIMITS = { maxOldGenerationSizeMb: 40, maxYoungGenerationSizeMb: 8 }
type Case = { name: string; threads: 'per-actor' | 'one'; faults: readonly Fault[] }
const ALL_CASES: Case[] = [
  { name: 'throws', threads: 'per-actor', faults: ['throw', 'throw', 'throw'] },
  { name: 'ends', threads: 'per-actor', faults: ['exit', 'exit', 'exit'] },
  { name: 'runs-out-of-memory', threads: 'per-actor', faults: ['memory', 'memory', 'memory'] },
  { name: 'all-in-one', threads: 'one', faults: ['throw', 'exit', 'memory'] },
]
/** integration/cluster/lifecycle/actor-crash.long.test.ts has each fault of each actor, without agents. */
const CASES = IS_FULL_MATRIX ? ALL_CASES : ALL_CASES.slice(-1)

/** With `lan` a restart must take less than five seconds, which needs spare CPU. */
const AGENT_PROFILE = IS_FULL_MATRIX ? 'lan' : 'wan'

interface Subject {
  cluster: Cluster
  faults: Faults
  restarts: (ClusterEvent & { type: 'restarted' })[]
  received: string[]
}

async function start(t: TestContext, options: ClusterOptions & { nodeName: string }): Promise<Subject> {
  const faults = plant(options.nodeName, { limits: MEMORY_LIMITS })
  const cluster = await threadedMember(t, {
    suspicionMult: 100,
    queryTimeoutMult: 100,
    ...REPEATING,
    ...options,
  })
  const restarts: Subject['restarts'] = []
  const received: string[] = []
  cluster.on('restarted', (event) => restarts.push(event))
  cluster.on('user-event', ({ name }) => received.push(name))
  return { cluster, faults, restarts, received }
}

/** The open handles of this process that a thread or a socket of a member holds. */
function handles(): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const kind of process.getActiveResourcesInfo())
    if (/Worker|MessagePort|UDP|TCP/.test(kind)) counts[kind] = (counts[kind] ?? 0) + 1
  return counts
}

/** Waits until no more handles of any kind are open than these. Sockets close asynchronously. */
function closesDownTo(most: Record<string, number>): Promise<true> {
  return eventually(
    () => `at most ${JSON.stringify(most)} are open, not ${JSON.stringify(handles())}`,
    () => Object.entries(handles()).every(([kind, count]) => count <= (most[kind] ?? 0)),
  )
}

async function crash({ cluster, faults, restarts }: Subject, actor: ActorName, fault: Fault): Promise<void> {
  const before = cluster.localMember().incarnation
  const pending = cluster.query('nobody-answers', 'x', { timeout: 60_000, nodes: ['nobody'] })
  const refused = assert.rejects(pending.finished, { code: 'ERR_ACTOR_EXITED' })
  const count = restarts.length
  faults.inject(actor, fault)
  await eventually(`${actor} is restarted after ${fault}`, () => restarts.length > count, { within: 60_000 })
  await refused
  const text = String(restarts.at(-1)?.error)
  if (fault === 'throw') assert.match(text, /TypeError/)
  if (fault === 'memory') assert.match(text, /memory/)
  assert.ok(cluster.localMember().incarnation > before)
}

describe('crashes in a cluster with real agents', { skip: withoutSerf }, () => {
  test('keeps its membership when an actor throws, ends or lacks memory', async (t) => {
    const [old, key] = [randomBytes(32).toString('base64'), randomBytes(32).toString('base64')]
    const one = await SerfAgent.start(t, { name: 'agent-one', encrypt: old, profile: AGENT_PROFILE })
    const two = await SerfAgent.start(t, { name: 'agent-two', encrypt: old, profile: AGENT_PROFILE })
    await two.join([one.address])
    const folder = folderOf(t)
    const subjects = await Promise.all(
      CASES.map(async ({ name, threads }) => {
        const snapshotPath = join(folder, `${name}.snapshot`)
        const subject = await start(t, { nodeName: name, threads, encryptionKeys: [old], snapshotPath })
        await subject.cluster.join([one.address])
        return subject
      }),
    )
    for (const { name } of CASES) for (const agent of [one, two]) await agent.sees(name, 'alive')
    const [{ cluster }] = subjects
    await eventually('all know all', () =>
      subjects.every((each) => each.cluster.memberCount === CASES.length + 2),
    )
    await cluster.keys.install(key)
    await cluster.keys.use(key)
    await cluster.keys.remove(old)
    await Promise.all(subjects.map((subject, i) => subject.cluster.setTags({ case: `${i}` })))

    const allReceive = async (event: string) => {
      await one.event(event, '', { coalesce: false })
      const hasArrived = () => subjects.every(({ received }) => received.includes(event))
      await eventually(`all receive ${event}`, hasArrived, { within: 60_000 })
    }
    for (const [round, actor] of ACTORS.entries()) {
      await Promise.all(subjects.map((subject, i) => crash(subject, actor, CASES[i].faults[round])))
      await allReceive(`after-${actor}`)
    }

    for (const [i, { name }] of CASES.entries()) {
      for (const agent of [one, two]) {
        const seen = await agent.shows(name, (one) => one?.status === 'alive' && 'case' in one.tags && one)
        assert.equal(seen.addr, addressOf(subjects[i].cluster))
        assert.deepEqual(seen.tags, { case: `${i}` })
        assert.ok(
          !new RegExp(`EventMember(Failed|Leave): ${name}`).test(agent.output),
          `${name} was counted out`,
        )
      }
      assert.deepEqual(
        subjects[i].received.filter((event) => event.startsWith('after-')),
        ACTORS.map((actor) => `after-${actor}`),
      )
    }
    // A query that was lost in a crash leaves the query clocks unequal.
    assert.deepEqual({ ...(await cluster.keys.list()).keys }, { [key]: CASES.length + 2 })
    for (const { name } of CASES) {
      const lines = [/^alive: agent-one /m, /^alive: agent-two /m, /^event-clock: [1-9]/m]
      await eventually(`the snapshot of ${name} has both agents and the event clock`, async () => {
        const snapshot = await readFile(join(folder, `${name}.snapshot`), 'utf8')
        return lines.every((line) => line.test(snapshot))
      })
    }
  })

  test('closes all handles after restarts and after the last crash', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const empty = handles()
    const subject = await start(t, { nodeName: 'often' })
    const { cluster, faults } = subject
    await cluster.join([agent.address])
    const fatal = once(cluster, 'fatal')
    await crash(subject, 'gossip', 'throw')
    const before = handles()
    await crash(subject, 'detector', 'exit')
    await crash(subject, 'dispatch', 'memory')
    await closesDownTo(before)
    const waiting = assert.rejects(cluster.query('q', 'x', { timeout: 60_000, nodes: ['nobody'] }).finished, {
      code: 'ERR_ACTOR_EXITED',
    })
    faults.inject('gossip', 'exit')
    const [death] = await fatal
    assert.ok(death instanceof ActorExited && death.actor === 'gossip', String(death))
    await waiting
    assert.equal(cluster.state, 'shutdown')
    await cluster.shutdown()
    await assert.rejects(cluster.userEvent('too-late'), { code: 'ERR_ACTOR_EXITED' })
    await closesDownTo(empty)
  })
})

/** What a client hears over several connections to its agent, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClientEvent } from '../../../src/client/event-types.ts'
import { Feed, type FollowedAgent } from '../../../src/client/feed.ts'
import { recordOf, ScriptedAgent, userEvent } from './scripted-agent.ts'
import { settled } from './virtual-timers.ts'

class Bench {
  now = 1_000
  readonly answered: unknown[] = []
  readonly events: ClientEvent[] = []
  readonly feed = new Feed({
    emit: (event) => this.events.push(event),
    answerTo: (_agent, id) => async () => void this.answered.push(id),
    date: () => this.now,
    now: () => this.now,
    defer: setImmediate,
  })

  /** Connects with an agent that lists these members. */
  async connect(...names: string[]): Promise<ScriptedAgent> {
    const agent = new ScriptedAgent()
    agent.members = names.map((name) => recordOf(name))
    this.feed.onOpened(await this.feed.follow(agent.session))
    return agent
  }

  /** The events since the last call, once all that was pushed has arrived. */
  async heard(): Promise<string[]> {
    await settled()
    await settled()
    return this.events.splice(0).map((event) => {
      if ('members' in event) return [event.type, ...event.members.map(({ name }) => name)].join(' ')
      return 'name' in event ? event.name : event.type
    })
  }
}

test('reports what has changed while the connection was lost', async () => {
  const bench = new Bench()
  const agent = await bench.connect('one', 'two')
  assert.deepEqual(await bench.heard(), [])
  agent.push(userEvent('a'), { Event: 'member-join', Members: [recordOf('two'), recordOf('three')] })
  assert.deepEqual(await bench.heard(), ['a', 'member-join three'])
  bench.feed.onLost(agent.session, new Error('reset'))
  await bench.connect('one', 'two', 'three', 'four')
  assert.deepEqual(await bench.heard(), ['disconnected', 'reconnected', 'member-join four'])
})

test('reads the members again when the agent has dropped events', async () => {
  const bench = new Bench()
  const agent = await bench.connect('one')
  await bench.heard()
  agent.members.push(recordOf('two'))
  agent.push({ Event: 'lagged', Count: 7 }, userEvent('a'))
  assert.deepEqual(await bench.heard(), ['a', 'member-join two', 'lagged one two'])
})

test('forgets members that an agent still does not list ten seconds after its start', async () => {
  const bench = new Bench()
  const agent = await bench.connect('one', 'two', 'three')
  bench.feed.onLost(agent.session, new Error('reset'))
  const again = new ScriptedAgent()
  again.members = [recordOf('one')]
  again.stats.serf = { members: '1', failed: '0', left: '0' }
  const followed = await bench.feed.follow(again.session)
  bench.feed.onOpened(followed)
  await followed.check()
  assert.deepEqual(await bench.heard(), ['disconnected', 'reconnected'])
  again.members.push(recordOf('two'))
  again.stats.serf.members = '2'
  bench.now += 10_000
  await followed.check()
  assert.deepEqual(await bench.heard(), ['member-failed three', 'member-reap three'])
  assert.equal(bench.feed.members.size, 2)
})

/** A followed agent that lists `one` with the role primary, and whose member counts agree. */
async function followPrimary(bench: Bench): Promise<[ScriptedAgent, FollowedAgent]> {
  const agent = new ScriptedAgent()
  agent.members = [recordOf('one', 'alive', { role: 'primary' })]
  agent.stats.serf = { members: '1', failed: '0', left: '0' }
  const followed = await bench.feed.follow(agent.session)
  bench.feed.onOpened(followed)
  await bench.heard()
  return [agent, followed]
}

/** In pieces, as a socket delivers them. */
async function pushEvents(agent: ScriptedAgent, count: number): Promise<void> {
  for (let left = count; left > 0; left -= 256) {
    agent.push(...Array.from({ length: Math.min(left, 256) }, () => userEvent('e')))
    await settled()
  }
}

test("reads the list again after a burst in which Serf's agent may have dropped a change of tags", async () => {
  const bench = new Bench()
  const [agent, followed] = await followPrimary(bench)
  const roleAfterCheck = async () => {
    await followed.check()
    return bench.feed.members.get('one')?.tags.role
  }
  agent.members = [recordOf('one', 'alive', { role: 'replica' })]
  await pushEvents(agent, 511)
  assert.equal(await roleAfterCheck(), 'primary')
  await pushEvents(agent, 1)
  assert.equal(await roleAfterCheck(), 'replica')
  // An older event from the agent's queue arrives after the list.
  agent.push({ Event: 'member-update', Members: [recordOf('one', 'alive', { role: 'primary' })] })
  await bench.heard()
  assert.equal(await roleAfterCheck(), 'replica')
  agent.requests.length = 0
  await followed.check()
  assert.deepEqual(agent.commands, ['stats'])
})

test('reads the list again if any member count differs', async () => {
  for (const differing of ['members', 'failed', 'left']) {
    const [agent, followed] = await followPrimary(new Bench())
    agent.stats.serf[differing] = '2'
    await followed.check()
    assert.equal(agent.commands.at(-1), 'members', differing)
  }
})

test('holds events until listeners can be added, and reports those beyond its limit', async () => {
  const bench = new Bench()
  const agent = new ScriptedAgent()
  const followed = await bench.feed.follow(agent.session)
  await pushEvents(agent, 4_099)
  bench.feed.onOpened(followed)
  assert.equal(bench.events.length, 0)
  await settled()
  assert.deepEqual(
    [bench.events.length, bench.events.at(-1)],
    [4_097, { type: 'lagged', count: 3, members: [] }],
  )
})

test('passes on queries and the number of dropped events, and skips unknown events', async () => {
  const bench = new Bench()
  const [agent] = await followPrimary(bench)
  agent.push(
    userEvent('deploy'),
    { Event: 'unknown' },
    { Event: 'query', ID: 9, LTime: 2, Name: 'who' },
    { Event: 'lagged', Count: 7 },
  )
  await settled()
  const [user, query, lagged, ...others] = bench.events
  assert.ok(user.type === 'user-event' && query.type === 'query' && lagged.type === 'lagged')
  await query.respond('')
  assert.deepEqual([bench.answered.map(Number), lagged.count, others], [[9], 7, []])
})

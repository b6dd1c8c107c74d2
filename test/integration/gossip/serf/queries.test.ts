/**
 * Queries between members and Serf agents in all directions: filters, acks, relays,
 * limits, and an early end.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { type Cluster, type QueryEvent, QueryTooLarge } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { DETECTING, lightMember, listed, REPEATING, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { textOf } from '../../../support/text.ts'
import { type AgentQuery, askAgent } from './agent-queries.ts'

interface Pool {
  agents: SerfAgent[]
  members: Cluster[]
}

/**
 * Three agents and three members in one cluster. Agents answer `uptime` with their name and the
 * payload, and members answer any query.
 */
async function mixedPool(t: TestContext): Promise<Pool> {
  const eventHandlers = [`query:uptime=echo "$SERF_SELF_NAME $SERF_QUERY_NAME $(cat)"`]
  const agents = await Promise.all([
    SerfAgent.start(t, { name: 'agent-one', tags: { role: 'web', zone: 'north-1' }, eventHandlers }),
    SerfAgent.start(t, { name: 'agent-two', tags: { role: 'db' }, eventHandlers }),
    SerfAgent.start(t, { name: 'agent-three', eventHandlers }),
  ])
  const members = await Promise.all([
    lightMember(t, {
      ...REPEATING,
      nodeName: 'folk-one',
      threads: 'one',
      tags: { role: 'web', zone: 'south-1' },
    }),
    lightMember(t, { ...REPEATING, nodeName: 'folk-two', tags: { role: 'db' } }),
    lightMember(t, { ...REPEATING, nodeName: 'folk-three', compression: false }),
  ])
  const [first, ...others] = agents
  for (const agent of others) await agent.join([first.address])
  for (const member of members) await member.join(agents.map(({ address }) => address))
  const names = ['agent-one', 'agent-two', 'agent-three', 'folk-one', 'folk-two', 'folk-three']
  for (const member of members) {
    for (const name of names) await listed(member, name, 'alive')
    member.on('query', async (query) => {
      await query.respond(`${member.localMember().name} ${query.name} ${textOf(query.payload)}`)
    })
  }
  for (const agent of agents) for (const name of names) await agent.sees(name, 'alive')
  return { agents, members }
}

const ALL_NAMES = ['agent-one', 'agent-three', 'agent-two', 'folk-one', 'folk-three', 'folk-two']
const responseOf = (name: string): string => `${name} uptime now${name.startsWith('agent') ? '\n' : ''}`

describe('queries', WITH_SERF, () => {
  test('collects acks and responses of all agents and members', async (t) => {
    const { members } = await mixedPool(t)
    for (const relayFactor of [0, 2]) {
      const query = members[0].query('uptime', 'now', { requestAck: true, relayFactor, timeout: 30_000 })
      const { how, answers, acks, silent } = await query.finished
      assert.equal(how, 'answered', `all had answered long before the deadline; silent: ${silent}`)
      assert.deepEqual(answers.map(({ from }) => from).sort(), ALL_NAMES)
      for (const { from, payload } of answers) assert.equal(textOf(payload), responseOf(from))
      assert.deepEqual([...acks].sort(), ALL_NAMES)
      assert.deepEqual(silent, [])
    }
    const { answers, acks } = await members[1].query('uptime', 'now', {
      tags: { role: '^(web|db)$', zone: '(?i)NORTH' },
      timeout: 30_000,
    }).finished
    assert.deepEqual([answers.map(({ from }) => from), acks], [['agent-one'], []])
    const named = await members[2].query('uptime', 'now', {
      nodes: ['agent-two', 'folk-two', 'folk-one'],
      tags: { role: 'd' },
      requestAck: true,
      timeout: 30_000,
    }).finished
    assert.deepEqual(
      [named.answers.map(({ from }) => from).sort(), named.silent],
      [['agent-two', 'folk-two'], []],
    )
    assert.deepEqual([...named.acks].sort(), ['agent-two', 'folk-two'])
  })

  test('answers queries of an agent with its filters and acks', async (t) => {
    const { agents } = await mixedPool(t)
    const uptime = { name: 'uptime', payload: 'now' }
    const ask = (agent: number, query: Partial<AgentQuery>, acks: number, responses: number) =>
      askAgent(t, agents[agent], { ...uptime, ...query }, { acks, responses })
    // The queries with filters come first, so that wrong answers have time to arrive.
    const invalid = await ask(2, { tags: { zone: '(?=x)' } }, 0, 0)
    const missing = await ask(2, { tags: { zone: '^$' }, nodes: ['folk-one', 'folk-two'] }, 1, 1)
    const tagged = await ask(2, { tags: { role: '^w', zone: 'south|north' } }, 2, 2)
    const unacked = await ask(1, { requestAck: false, relayFactor: 2 }, 0, 6)
    const whole = await ask(0, {}, 6, 6)
    const responses = Object.fromEntries(ALL_NAMES.map((name) => [name, responseOf(name)]))
    assert.deepEqual(whole, { acks: ALL_NAMES, responses })
    assert.deepEqual(unacked, { acks: [], responses })
    assert.deepEqual(tagged.acks, ['agent-one', 'folk-one'])
    assert.deepEqual(Object.keys(missing.responses), ['folk-two'], 'a missing tag is an empty string')
    assert.deepEqual(invalid, { acks: [], responses: {} })
  })

  test('exchanges payloads up to the size limit', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent', eventHandlers: ['query:echo=wc -c'] })
    const member = await lightMember(t, { nodeName: 'folk' })
    await member.join([agent.address])
    await agent.sees('folk', 'alive')
    const sizes: number[] = []
    member.on('query', async (query: QueryEvent) => {
      sizes.push(query.payload.length)
      await query.respond(String(query.payload.length))
    })
    const ours = await largest(
      async (size) =>
        await member.query('echo', new Uint8Array(size), { nodes: ['agent'], timeout: 20_000 }).finished.then(
          ({ answers }) =>
            answers.length === 1 &&
            // The agent adds a line feed to the input of its handlers.
            textOf(answers[0].payload).trim() === String(size + 1),
          (error) => {
            assert.ok(error instanceof QueryTooLarge && error.bytes > 1_024 && error.limit === 1_024)
            return false
          },
        ),
    )
    const theirs = await largest((size) => {
      const query = { name: 'echo', payload: 'x'.repeat(size), nodes: ['folk'] }
      return askAgent(t, agent, query, { acks: 1, responses: 1 }).then(
        ({ responses }) => responses.folk === String(size),
        (error: unknown) => {
          assert.match(String(error), /query exceeds limit of 1024 bytes/)
          return false
        },
      )
    })
    // Both are 1,024 bytes with their frames. Names, numbers and filters take the rest.
    assert.ok(ours > 850 && theirs > 850, `${ours} and ${theirs}`)
    assert.equal(Math.max(...sizes), theirs)
  })

  test('waits no longer for a member that dies, and names silent ones', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent', eventHandlers: ['query:quick=echo here'] })
    const dying = await SerfAgent.start(t, { name: 'dying' })
    const member = await lightMember(t, { nodeName: 'folk', ...DETECTING })
    member.on('query', async (query) => query.respond('here'))
    await member.join([agent.address, dying.address])
    for (const name of ['agent', 'dying']) await listed(member, name, 'alive')
    const query = member.query('quick', '', { timeout: 120_000 })
    await dying.prints('query: quick')
    await dying.kill()
    const { how, silent } = await query.finished
    assert.deepEqual([how, silent], ['answered', ['dying']], 'once it was known to be dead')
    const late = await member.query('nobody-knows', '', { timeout: 3_000, requestAck: true }).finished
    assert.deepEqual([late.how, late.silent], ['deadline', ['agent']])
    assert.deepEqual([...late.acks].sort(), ['agent', 'folk'])
  })

  test("exchanges Serf's internal queries with agents", async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const member = await lightMember(t, { nodeName: 'folk' })
    await member.join([agent.address])
    await agent.sees('folk', 'alive')
    const received: string[] = []
    member.on('query', ({ name }) => received.push(name))
    const ping = await member.query('_serf_ping', undefined, { requestAck: true, timeout: 20_000 }).finished
    assert.deepEqual([[...ping.acks].sort(), ping.how], [['agent', 'folk'], 'answered'])
    const reached = await askAgent(t, agent, { name: 'hello' }, { acks: 2, responses: 0 })
    assert.deepEqual(reached.acks, ['agent', 'folk'])
    await eventually('the listener is called', () => received.includes('hello'))
    assert.deepEqual(received, ['hello'], 'nothing of Serf itself reaches the host')
  })
})

/** The largest size that works, by bisection. */
async function largest(works: (size: number) => Promise<boolean>): Promise<number> {
  let low = 800
  let high = 1_024
  assert.ok(await works(low), `${low} bytes`)
  while (high - low > 1) {
    const middle = (low + high) >> 1
    if (await works(middle)) low = middle
    else high = middle
  }
  return low
}

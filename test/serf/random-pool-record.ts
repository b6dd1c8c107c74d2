/**
 * What happens in a mixed cluster of three members and three Serf agents in one run: events and
 * queries at their limits, key rotations under traffic, restarts from snapshots, name conflicts,
 * forced leaves and prunes, joins and leaves. Each is tested in both directions. Steps that do not
 * disturb each other run at once.
 */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { type Cluster, type ConflictLost, EventTooLarge, QueryTooLarge } from 'folkmoot'
import { eventually } from '../helpers/eventually.ts'
import { addressOf } from '../helpers/processes/pool.ts'
import type { SerfAgent } from '../helpers/processes/serf-agent.ts'
import { keyOf, MixedPool, type Scope } from './random-pool.ts'

export interface Size {
  /** The rounds of joins and leaves, and how many members and agents take part in each. */
  rounds: number
  ours: number
  agents: number
}

/** The figures of a run. */
export interface MixedOutcome {
  joinsAndLeaves: number
  events: number
  failuresOfLeavers: number
  /** Agents that left and that other agents report as failed. */
  amongAgents: number
  unopened: { ours: number; agents: number }
  /** Steps of the agent's rotation that were repeated, since a response was lost. */
  keysAgain: number
}

/** The longest payload of an event with a name of one letter and a Lamport time of one byte. */
const LARGEST_EVENT = 481
const QUERY_LIMIT = 1_024
const QUERY_ATTEMPTS = 4
const ENDING = ['gone-agent-1', 'gone-agent-2', 'gone-folk-1', 'gone-folk-2']
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** Runs all steps. Rejects at the first difference. */
export async function runMixedCluster(scope: Scope, size: Size): Promise<MixedOutcome> {
  const pool = await MixedPool.start(scope)
  // This comes first, while Lamport times are still one byte long.
  await eventsAtTheLimit(pool)
  const traffic = new Traffic(pool)
  const [, keysAgain] = await Promise.all([queries(pool), rotations(pool, traffic)])
  const [ends] = await Promise.all([
    startEndingMembers(pool),
    ourRival(pool),
    agentRival(pool),
    restarts(pool, traffic),
  ])
  await Promise.all(ends.map((end) => end()))
  await Promise.all([...ENDING.map((name) => pool.allSee(name, 'failed')), joinAndLeave(pool, size)])
  await forcedLeaves(pool)
  const events = await traffic.end()
  // Only reports of the six permanent members count. Serf sends a leave a fixed number of times, so
  // its agents may miss one.
  const { failures } = pool
  const leavers = failures.filter((failure) => /^guest.* by (folk|agent)-|^visitor.* by folk-/.test(failure))
  assert.deepEqual(leavers, [], 'who leaves is a failure for nobody')
  const amongAgents = failures.filter((failure) => /^visitor.* by agent-/.test(failure)).length
  const unopened = await pool.unopened()
  assert.deepEqual(unopened, { ours: 0, agents: 0 }, 'there was always a key in common')
  await foreignPackets(pool)
  const joinsAndLeaves = size.rounds * (size.ours + size.agents)
  return { joinsAndLeaves, events, failuresOfLeavers: leavers.length, amongAgents, unopened, keysAgain }
}

/**
 * User events of four of the six members, one after another. Every member must receive
 * each exactly once.
 */
class Traffic {
  readonly #pool: MixedPool
  readonly sent: string[] = []
  #running: Promise<void> = Promise.resolve()
  #isRunning = false

  constructor(pool: MixedPool) {
    this.#pool = pool
    this.resume()
  }

  resume(): void {
    this.#isRunning = true
    this.#running = this.#run()
    // `pause` reports the error.
    this.#running.catch(() => undefined)
  }

  /** Stops, and waits until all members have received all events. */
  async pause(): Promise<void> {
    this.#isRunning = false
    await this.#running
    await this.#pool.allHear(this.sent)
  }

  async #run(): Promise<void> {
    while (this.#isRunning) {
      const turn = this.sent.length
      const { ours, agents } = this.#pool
      // The third member of each kind restarts meanwhile, and sends nothing.
      if (turn % 5 === 4) await agents[(turn >> 2) % 2].event(`event-${turn}`, 'hello', { coalesce: false })
      else await ours[turn % 2].userEvent(`event-${turn}`, 'hello')
      this.sent.push(`event-${turn}`)
      await sleep(100)
    }
  }

  /** Stops, and returns the number of events. Checks that no member received an event twice. */
  async end(): Promise<number> {
    await this.pause()
    for (const name of this.#pool.names) {
      const received = this.#pool.heardBy(name).filter((event) => event.startsWith('event-'))
      assert.deepEqual(
        received.filter((event, i) => received.indexOf(event) < i),
        [],
        `${name} hears nothing twice`,
      )
    }
    return this.sent.length
  }
}

async function eventsAtTheLimit(pool: MixedPool): Promise<void> {
  const [agent, member] = [pool.agents[0], pool.ours[0]]
  const fits = 'x'.repeat(LARGEST_EVENT)
  await Promise.all([agent.event('a', fits, { coalesce: false }), member.userEvent('f', fits)])
  await assert.rejects(agent.event('A', `${fits}x`, { coalesce: false }))
  await assert.rejects(
    member.userEvent('F', `${fits}x`),
    (error) => error instanceof EventTooLarge && error.bytes === 513 && error.limit === 512,
  )
  await pool.allHear(['a', 'f'])
  for (const name of pool.names)
    assert.ok(!pool.heardBy(name).some((event) => event === 'A' || event === 'F'))
}

async function queries(pool: MixedPool): Promise<void> {
  await Promise.all([queriesOfOurs(pool), queriesOfAgents(pool)])
}

/**
 * Gossip of six members misses one of them about once in 70 times, and nobody repairs a query. So
 * a query is asked again while it has too few answers, as its user would do.
 */
async function answeredBy<Result>(
  count: number,
  ask: () => Promise<Result>,
  answersOf: (result: Result) => object,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const result = await ask()
    if (Object.keys(answersOf(result)).length >= count || attempt === QUERY_ATTEMPTS) return result
  }
}

async function queriesOfOurs({ ours, names }: MixedPool): Promise<void> {
  const timeout = 10_000
  const all = [...names].sort()
  const ask = (count: number, member: Cluster, ...[name, payload, options]: Parameters<Cluster['query']>) =>
    answeredBy(
      count,
      () => member.query(name, payload, { ...options, timeout }).finished,
      ({ answers }) => answers,
    )
  const whole = await ask(all.length, ours[0], 'who', '', { requestAck: true, relayFactor: 2 })
  assert.deepEqual(whole.answers.map(({ from }) => from).sort(), all)
  for (const { from, payload } of whole.answers) assert.equal(text(payload).trim(), from)
  assert.deepEqual([[...whole.acks].sort(), whole.silent], [all, []])
  const tagged = await ask(4, ours[1], 'who', '', { tags: { kind: '^(agent|folk)$', number: '[12]' } })
  assert.deepEqual(tagged.answers.map(({ from }) => from).sort(), ['agent-1', 'agent-2', 'folk-1', 'folk-2'])
  assert.deepEqual(tagged.acks, [])
  const named = await ask(1, ours[2], 'who', '', { nodes: ['agent-3', 'folk-1'], tags: { kind: 'a' } })
  assert.deepEqual(
    named.answers.map(({ from }) => from),
    ['agent-3'],
  )
  const tooLarge = await ours[0]
    .query('echo', new Uint8Array(QUERY_LIMIT), { timeout })
    .finished.catch((error: unknown) => error)
  assert.ok(tooLarge instanceof QueryTooLarge)
  const largest = 2 * QUERY_LIMIT - tooLarge.bytes
  await assert.rejects(
    ours[0].query('echo', new Uint8Array(largest + 1), { timeout }).finished,
    QueryTooLarge,
  )
  const { answers } = await ask(all.length, ours[0], 'echo', new Uint8Array(largest))
  assert.deepEqual(answers.map(({ from }) => from).sort(), all)
  // An agent adds a line feed to the input of its handlers.
  for (const { from, payload } of answers)
    assert.equal(Number(text(payload)), from.startsWith('agent') ? largest + 1 : largest)
}

async function queriesOfAgents({ agents, names }: MixedPool): Promise<void> {
  const all = [...names].sort()
  const ask = (count: number, agent: SerfAgent, ...args: string[]) =>
    answeredBy(
      count,
      () => agent.query('-timeout=3s', ...args),
      ({ Responses }) => Responses ?? {},
    )
  const whole = await ask(all.length, agents[0], '-relay-factor=2', 'who')
  assert.deepEqual([whole.Acks?.sort(), Object.keys(whole.Responses ?? {}).sort()], [all, all])
  const [silent, tagged, named] = await Promise.all([
    ask(all.length, agents[1], '-no-ack', 'who'),
    ask(2, agents[2], '-tag=kind=^fo', '-tag=number=2|3', 'who'),
    ask(2, agents[0], '-node=folk-3', '-node=agent-2', 'who'),
  ])
  assert.deepEqual([silent.Acks ?? [], Object.keys(silent.Responses ?? {}).sort()], [[], all])
  assert.deepEqual(tagged.Acks?.sort(), ['folk-2', 'folk-3'])
  assert.deepEqual(named.Acks?.sort(), ['agent-2', 'folk-3'])
  // The length of the message without its payload: address, port, numbers, and the names of the
  // query and of its sender.
  const overhead = 79 + 5 + 1 + 1 + 5 + 1 + (1 + 4) + 3 + 3 + 1 + (1 + 'agent-1'.length) + 5
  const largest = QUERY_LIMIT - overhead
  const { Responses } = await ask(all.length, agents[0], 'echo', 'x'.repeat(largest))
  for (const name of all)
    assert.equal(Number(Responses?.[name]), name.startsWith('agent') ? largest + 1 : largest, name)
  await assert.rejects(agents[0].query('-timeout=1s', 'echo', 'x'.repeat(largest + 1)), (error) =>
    inspect(error, { maxStringLength: null }).includes('query exceeds limit of 1024 bytes'),
  )
}

/**
 * A rotation by a member, then one by an agent. No member may fail, and both kinds always
 * share a key.
 */
async function rotations(pool: MixedPool, traffic: Traffic): Promise<number> {
  const before = pool.failures.length
  const [first, second] = [keyOf(), keyOf()]
  assert.deepEqual(await pool.ours[0].keys.rotate(first, { grace: 1_500 }), { removed: 1 })
  for (const name of pool.names) assert.deepEqual(pool.keysOf(name), [first])
  const again = await rotateByAgent(pool.agents[1], first, second)
  pool.key = second
  assert.deepEqual(await pool.agents[2].keys(), { [second]: pool.names.length })
  const listed = await pool.ours[1].keys.list()
  assert.deepEqual(listed.primaryKeys, { [second]: pool.names.length })
  for (const name of pool.names) assert.deepEqual(pool.keysOf(name), [second])
  await pool.allHear(traffic.sent.slice())
  assert.deepEqual(pool.failures.slice(before), [], 'nobody fails')
  assert.deepEqual(await pool.unopened(), { ours: 0, agents: 0 })
  return again
}

async function rotateByAgent(agent: SerfAgent, old: string, key: string): Promise<number> {
  let again = 0
  for (const [step, of] of [
    ['install', key],
    ['use', key],
    ['remove', old],
  ] as const) {
    if (step === 'remove') await sleep(1_500)
    // When a response is lost, the agent reports that the step has failed, and the step
    // is repeated.
    again += await agent.changeKey(step, of)
  }
  return again
}

/** Two members and two agents that join, each with a function that ends it without a leave. */
async function startEndingMembers(pool: MixedPool): Promise<(() => Promise<void>)[]> {
  const ends = await Promise.all(
    ENDING.map(async (name, i) => {
      if (name.startsWith('gone-agent')) {
        const agent = await pool.agent(name)
        await agent.join([addressOf(pool.ours[i % 3])])
        return () => agent.kill()
      }
      const member = await pool.member(name)
      await member.join([pool.agents[i % 3].address])
      return () => member.shutdown()
    }),
  )
  for (const name of ENDING) await pool.allSee(name, 'alive')
  return ends
}

/** A member that joins with the name of an agent loses it, and is closed. */
async function ourRival(pool: MixedPool): Promise<void> {
  const [agent, peer] = [pool.agents[1], pool.agents[0]]
  const rival = await pool.rivalOfOurs(agent.name)
  const lost: ConflictLost[] = []
  rival.on('conflict-lost', (event) => lost.push(event))
  await agent.join([addressOf(rival)]).catch(() => undefined)
  await rival.join([peer.address]).catch(() => undefined)
  await eventually('our rival has lost', () => lost.length > 0, { within: 60_000 })
  assert.equal(lost[0].name, agent.name)
  await eventually('our rival is closed', () => rival.state === 'shutdown', { within: 60_000 })
  assert.ok(agent.isRunning)
  assert.equal((await peer.sees(agent.name, 'alive')).addr, agent.address)
}

/** An agent that joins with the name of a member loses it, and its process ends. */
async function agentRival(pool: MixedPool): Promise<void> {
  const [member, peer] = [pool.ours[1], pool.ours[0]]
  const { name, port } = member.localMember()
  const rival = await pool.rivalAgent(name)
  await rival.join([addressOf(peer)]).catch(() => undefined)
  await rival.join([addressOf(member)]).catch(() => undefined)
  await eventually('the rival agent has ended', () => !rival.isRunning, { within: 60_000 })
  assert.equal(member.state, 'alive')
  assert.equal(peer.member(name)?.port, port)
}

/**
 * The third member of each kind ends without a leave, and continues from its snapshot: without old
 * events, and with those sent meanwhile.
 */
async function restarts(pool: MixedPool, traffic: Traffic): Promise<void> {
  await traffic.pause()
  // An agent writes its buffer when a new event comes after half a second. Then its file lacks
  // only the last event.
  await sleep(700)
  await pool.ours[0].userEvent('last', '')
  await pool.allHear(['last'])
  await sleep(200)
  // The agent would not have an event in its file that reached it just before its end.
  await pool.agents[2].kill()
  traffic.resume()
  await Promise.all([pool.restartOurs(2), pool.restartAgent(2)])
  await Promise.all([pool.allSee('folk-3', 'alive'), pool.allSee('agent-3', 'alive')])
  await pool.allHear(traffic.sent.slice())
}

async function forcedLeaves(pool: MixedPool): Promise<void> {
  const { ours, agents } = pool
  const [agentA, agentB, folkA, folkB] = ENDING
  await Promise.all([
    ours[0].forceLeave(agentA).then((status) => assert.deepEqual(status, { status: 'left' })),
    agents[1].forceLeave(folkA, { prune: false }),
    ours[1].forceLeave(folkB, { prune: true }),
    agents[2].forceLeave(agentB, { prune: true }),
  ])
  await Promise.all([
    pool.allSee(agentA, 'left'),
    pool.allSee(folkA, 'left'),
    pool.allForget(folkB),
    pool.allForget(agentB),
  ])
  // A live member refutes a forced leave.
  await agents[0].forceLeave('folk-3', { prune: false })
  await pool.allSee('folk-3', 'alive')
  // An agent that first gets the time of the leave from a push/pull does not refute the leave. Then
  // the leave is repeated.
  await eventually('an agent contradicts', async () => {
    await ours[2].forceLeave('agent-1')
    return pool.allSee('agent-1', 'alive', 3_000).then(
      () => true,
      () => false,
    )
  })
}

/** Members and agents that join and leave. */
async function joinAndLeave(pool: MixedPool, { rounds, ours, agents }: Size): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const guests = await many(ours, (i) => pool.member(`guest-${round}-${i}`))
    const visitors = await many(agents, (i) => pool.agent(`visitor-${round}-${i}`))
    await Promise.all([
      ...guests.map((guest, i) =>
        guest.join([i % 2 === 0 ? pool.agents[0].address : addressOf(pool.ours[0])]),
      ),
      ...visitors.map((visitor) => visitor.join([addressOf(pool.ours[1])])),
    ])
    await Promise.all([...guests.map(leave), ...visitors.map((visitor) => visitor.leave())])
  }
  const isStranger = ({ name, status }: { name: string; status: string }) =>
    /^(guest|visitor)/.test(name) && status === 'alive'
  for (const member of pool.ours) {
    await eventually('nobody who left is alive for ours', () => !member.members().some(isStranger), {
      within: 60_000,
    })
  }
  for (const agent of pool.agents) {
    await eventually(
      'nobody who left is alive for the agents',
      async () => !(await agent.members()).some(isStranger),
      { within: 60_000 },
    )
  }
}

function many<Made>(count: number, make: (i: number) => Promise<Made>): Promise<Made[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => make(i)))
}

async function leave(member: Cluster): Promise<void> {
  const { told } = await member.leave()
  assert.ok(told >= 3, `${told} were told`)
  await member.shutdown()
}

/**
 * Sends packets under a key that no member has. Both kinds must count them, which proves that the
 * checks for such packets can fail.
 */
async function foreignPackets(pool: MixedPool): Promise<void> {
  const socket = createSocket('udp4')
  try {
    const junk = Buffer.concat([Buffer.of(1), Buffer.alloc(60, 7)])
    for (const place of [addressOf(pool.ours[0]), pool.agents[0].address]) {
      const [ip, port] = place.split(':')
      socket.send(junk, Number(port), ip)
    }
    await eventually('both sides see that they cannot open it', async () => {
      const { ours, agents } = await pool.unopened()
      return ours === 1 && agents === 1
    })
  } finally {
    socket.close()
  }
}

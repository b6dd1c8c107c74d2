/** The connections of a client and the calls that use them, with scripted agents in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AgentControl } from '../../../src/client/agent-control.ts'
import { Connections } from '../../../src/client/connections.ts'
import { Feed } from '../../../src/client/feed.ts'
import { Keys } from '../../../src/client/keys.ts'
import { recordOf, ScriptedAgent } from './scripted-agent.ts'
import { settled, VirtualTimers } from './virtual-timers.ts'

const KEY = Buffer.alloc(16, 1)

class Bench {
  readonly timers = new VirtualTimers()
  /** One for each connection, the lasting one first. */
  readonly agents: ScriptedAgent[] = []
  readonly failures: string[] = []
  readonly closing = new AbortController()
  /** Prepares the agent of the next connection. It throws if nobody listens. */
  script: (agent: ScriptedAgent) => void = () => undefined
  cut: (reason: unknown) => void = () => undefined
  waiting = 0
  readonly #waits = (isWaiting: boolean) => {
    this.waiting += isWaiting ? 1 : -1
  }
  readonly #feed = new Feed({
    emit: () => undefined,
    answerTo: () => async () => undefined,
    date: this.timers.now,
    now: this.timers.now,
    defer: () => undefined,
  })
  readonly connections = new Connections({
    now: this.timers.now,
    schedule: this.timers.schedule,
    address: 'here',
    connectTimeout: 10_000,
    timeout: 30_000,
    random: () => 1,
    waits: this.#waits,
    dial: async (_timeout, prepare, ended, over) => {
      const agent = new ScriptedAgent()
      this.script(agent)
      this.agents.push(agent)
      if (ended !== undefined) this.cut = ended
      over?.addEventListener('abort', () => agent.session.close())
      await agent.session.greet('token')
      return prepare(agent.session)
    },
    follow: (agent) => this.#feed.follow(agent),
    opened: () => undefined,
    lost: () => undefined,
    failed: ({ message }, needsOperator) => this.failures.push(`${needsOperator} ${message}`),
  })
  readonly keys = new Keys(this.connections)
  readonly control = new AgentControl({
    connections: this.connections,
    address: 'here',
    closed: this.closing.signal,
    waits: this.#waits,
  })

  static async connected(): Promise<Bench> {
    const bench = new Bench()
    await bench.connections.start()
    return bench
  }

  get last(): ScriptedAgent {
    return this.agents[this.agents.length - 1]
  }
}

const rejectingToken = (agent: ScriptedAgent) => {
  agent.errors.auth = 'Invalid authentication token'
}

test('does not retry the first connection if the agent rejects the token', async () => {
  const bench = new Bench()
  bench.script = rejectingToken
  await assert.rejects(bench.connections.start(), { code: 'ERR_AGENT_REFUSED' })
  assert.deepEqual([bench.agents.length, bench.waiting], [1, 0])
})

test('reports each new reason why it cannot reconnect once, and names it in calls', async () => {
  const bench = await Bench.connected()
  const { connections, timers } = bench
  const timesOut = (message: RegExp) => {
    const call = connections.call('userEvent', () => new Promise(() => undefined))
    return Promise.all([
      assert.rejects(call, { code: 'ERR_AGENT_UNAVAILABLE', message }),
      timers.pass(30_000),
    ])
  }
  bench.script = () => assert.fail('ECONNREFUSED')
  bench.cut(undefined)
  await timesOut(/ECONNREFUSED/)
  bench.script = rejectingToken
  await timesOut(/Invalid authentication token/)
  assert.deepEqual(bench.failures, [
    'false reconnect: the agent at here is unavailable: ECONNREFUSED',
    'true reconnect: the agent rejected it: Invalid authentication token',
  ])
  bench.script = () => undefined
  await timers.pass(5_000)
  assert.ok(connections.isOpen)
  await timesOut(/no answer within 30000 ms$/)
})

test('sends keys in base64 on a separate connection, and rejects malformed ones as a Cluster does', async () => {
  const bench = await Bench.connected()
  for (const key of [KEY, `${KEY.toString('base64')}\n`]) {
    await bench.keys.install(key)
    assert.deepEqual(
      [bench.last.requests.at(-1), bench.last.isClosed],
      [['install-key', KEY.toString('base64')], true],
    )
  }
  for (const key of ['not base64', Buffer.alloc(15), 7])
    await assert.rejects(Reflect.apply(bench.keys.use, bench.keys, [key]), { code: 'ERR_INVALID_OPTION' })
  assert.equal(bench.agents.length, 3)
})

test('lists the members that the agent has a status for', async () => {
  const bench = await Bench.connected()
  bench.script = (agent) => agent.members.push(recordOf('one'), recordOf('hearsay', 'none'))
  const members = await bench.control.members()
  assert.deepEqual(
    members.map(({ name }) => name),
    ['one'],
  )
})

test('follows the log until the signal aborts or the client is closed, and throws if the agent exits', async () => {
  const follow = async (end: (bench: Bench) => void, signal?: AbortSignal) => {
    const bench = await Bench.connected()
    const lines = bench.control.monitor(signal && { signal })
    const first = lines.next()
    await settled()
    bench.last.push({ Log: 'a line' })
    assert.deepEqual([(await first).value, bench.waiting], ['a line', 1])
    end(bench)
    try {
      return (await lines.next()).done
    } finally {
      assert.deepEqual([bench.last.isClosed, bench.waiting], [true, 0])
    }
  }
  const controller = new AbortController()
  assert.ok(await follow(() => controller.abort(), controller.signal))
  assert.ok(await follow((bench) => bench.closing.abort()))
  assert.ok(await follow((bench) => bench.closing.abort(), new AbortController().signal))
  await assert.rejects(
    follow((bench) => bench.last.session.onEnded()),
    { code: 'ERR_AGENT_UNAVAILABLE' },
  )
  const bench = await Bench.connected()
  assert.ok((await bench.control.monitor({ signal: AbortSignal.abort() }).next()).done)
  assert.equal(bench.agents.length, 1)
})

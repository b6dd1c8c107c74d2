/** A client whose agent restarts, hangs, speaks nonsense, or was never there. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { ClientClosed, type ClientEvent, connect } from 'folkmoot/client'
import { Packr } from 'msgpackr'
import { addressToDial } from '../../../src/agent/service/address.ts'
import { errorOf } from '../../../src/client/agent-session.ts'
import { dial } from '../../../src/client/dial.ts'
import { Hold } from '../../../src/client/hold.ts'
import { eventually } from '../../support/eventually.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { Relay, strangerWith } from './relay.ts'

const UNAVAILABLE = { code: 'ERR_AGENT_UNAVAILABLE' }

describe('a connection', { concurrency: 2, skip: withoutSerf }, () => {
  test('reconnects, and reports the missed changes', async (t) => {
    const [agent, two, three] = await Promise.all(
      ['one', 'two', 'three'].map((name) => SerfAgent.run(t, { name })),
    )
    const relay = await Relay.to(t, agent.rpc)
    const client = await connect(`unix:${relay.path}`)
    t.after(() => client.shutdown())
    await client.join([two.address])
    const heard: ClientEvent[] = []
    void (async () => {
      for await (const event of client.events({ initial: 'none' })) heard.push(event)
    })()
    const query = client.query('who', undefined, { tags: { role: 'none' }, timeout: 600_000 })
    await query.started

    const before = Date.now()
    relay.state = 'off'
    const lost = once(client, 'disconnected')
    relay.cut()
    await lost
    assert.ok(!client.isConnected)
    await assert.rejects(query.finished, UNAVAILABLE)
    await three.join([two.address])
    await two.setTag('role', 'db')
    await agent.sees('three', 'alive')
    const direct = await connect(agent.rpc)
    t.after(() => direct.shutdown())
    await eventually(
      'the agent has the tag',
      async () => (await direct.agent.members({ tags: { role: 'db' } })).length > 0,
    )
    const event = client.userEvent('deploy')
    const back = once(client, 'reconnected')
    relay.state = 'on'
    const [{ missedFrom, missedUntil }] = await back
    await event
    assert.ok(missedFrom <= missedUntil && missedUntil >= before && missedUntil <= Date.now())
    const types = heard.map(({ type }) => type)
    assert.deepEqual(types.slice(0, 2), ['disconnected', 'reconnected'])
    assert.deepEqual(types.slice(2, 4).sort(), ['member-join', 'member-update'])
    assert.deepEqual(client.member('two')?.tags, { role: 'db' })

    // An agent that starts again has lost its cluster for a moment.
    const gone: string[] = []
    client.on('member-failed', ({ members }) => gone.push(...members.map(({ name }) => name)))
    const restarted = once(client, 'reconnected')
    await agent.kill()
    const flags = [`-rpc-addr=${agent.rpc}`]
    await SerfAgent.run(t, { name: 'one', ip: agent.ip, flags })
    await restarted
    await client.join([two.address])
    assert.deepEqual([gone, client.memberCount], [[], 3])

    // What is no message ends the connection, and the next one is fine.
    const again = once(client, 'reconnected')
    relay.say(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))
    await again
    assert.equal((await client.stats()).serf.members, 3)
  })

  test('brings all events that arrive at once', async (t) => {
    const agent = await SerfAgent.run(t, { name: 'one' })
    const relay = await Relay.to(t, agent.rpc)
    const listener = await connect(relay.path)
    t.after(() => listener.shutdown())
    const heard: string[] = []
    listener.on('user-event', ({ name }) => heard.push(name))
    const names = Array.from({ length: 1_500 }, (_, i) => `e${i}`)
    // The subscription is the second request of a connection, after the handshake.
    const records = names.flatMap((Name) => [
      { Error: '', Seq: 2 },
      { Event: 'user', LTime: 1, Name },
    ])
    const packr = new Packr({ useRecords: false, variableMapSize: true })
    relay.say(Buffer.concat(records.map((record) => packr.pack(record))))
    await eventually('all events', () => heard.length >= names.length)
    assert.deepEqual(heard, names)
  })

  test('ends all that waits when it is closed, and at the time or signal of a call', async (t) => {
    const agent = await SerfAgent.run(t, { name: 'one' })
    const relay = await Relay.to(t, agent.rpc)
    // Nothing below has to finish within this time: the agent never responds.
    const client = await connect(relay.path, { timeout: 500 })
    t.after(() => client.shutdown())

    const warnings: Error[] = []
    const warned = (warning: Error) => warnings.push(warning)
    process.on('warning', warned)
    t.after(() => process.off('warning', warned))
    const { signal } = new AbortController()
    for (let i = 0; i < 20; i++) client.events({ signal })
    await new Promise(setImmediate)
    assert.deepEqual(warnings, [])

    relay.state = 'hung'
    await assert.rejects(client.stats(), { ...UNAVAILABLE, address: relay.path })
    const controller = new AbortController()
    const joined = client.join(['127.0.0.1:1'], { signal: controller.signal })
    controller.abort()
    await assert.rejects(joined, { name: 'AbortError' })
    const calls = [client.userEvent('x'), client.keys.list(), client.query('x').finished, client.coordinate()]
    const ended = calls.map((call) => assert.rejects(call, ClientClosed))
    const events = client.events({ initial: 'none' }).next()
    await client.shutdown()
    await Promise.all(ended)
    assert.equal((await events).done, true)
    await assert.rejects(client.stats(), ClientClosed)
    assert.throws(() => client.query('x'), ClientClosed)
  })

  test('keeps no process running that has nothing else to do', async (t) => {
    const run = async (program: string) => {
      // With one agent for all, a program could hear the event of another.
      const { rpc } = await SerfAgent.run(t, { name: 'one' })
      const code = `import { connect } from 'folkmoot/client'\nconst client = await connect('${rpc}')\n${program}`
      const options = { cwd: join(import.meta.dirname, '..', '..', '..'), timeout: 60_000 }
      const { stdout } = await promisify(execFile)(
        process.execPath,
        ['--input-type=module', '-e', code],
        options,
      )
      return stdout.trim()
    }
    const programs = [
      `console.log(client.memberCount)`,
      `client.once('user-event', ({ name }) => console.log(name)); await client.userEvent('heard')`,
      `setImmediate(() => client.userEvent('read'))
       for await (const { name } of client.events({ types: ['user-event'] })) { console.log(name); break }`,
      `console.log((await client.query('x', '', { timeout: 500, tags: { role: 'x' } }).finished).how)`,
      `for await (const line of client.agent.monitor()) if (line.includes('Accepted')) break
       console.log('followed')`,
    ]
    const printed: string[] = []
    for (const program of programs) printed.push(await run(program))
    assert.deepEqual(printed, ['1', 'heard', 'read', 'deadline', 'followed'])
  })
})

test('names the reason when there is no agent, or something else', async (t) => {
  const cases: [address: string, reason: RegExp][] = [
    [await strangerWith(t, Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'), 'hangs up'), /a record is a map/],
    [await strangerWith(t, Uint8Array.of(0xc1), 'waits'), /not msgpack/],
    [await strangerWith(t, Buffer.alloc(1_000, 0x91), 'waits'), /nested too deeply/],
    // The beginning of a valid response.
    [await strangerWith(t, Uint8Array.of(0x82, 0xa5, 0x45), 'hangs up'), /has ended the connection/],
    // A length of 4 GiB: nothing is allocated for it.
    [
      await strangerWith(t, Uint8Array.of(0xc6, 0xff, 0xff, 0xff, 0xff, 1), 'hangs up'),
      /has ended the connection/,
    ],
    [`127.0.0.1:1`, /ECONNREFUSED/],
    ['/nowhere.sock', /ENOENT/],
  ]
  const hold = new Hold()
  hold.change(true)
  const before = process.memoryUsage().rss
  for (const [address, message] of cases) {
    // One attempt, since `connect()` retries until its timeout, which would have to be short.
    const attempt = dial({ address: addressToDial(address), token: () => '', hold }, 60_000, () => undefined)
    const failure = attempt.catch((error: unknown) => Promise.reject(errorOf('connect', address, error)))
    await assert.rejects(failure, { ...UNAVAILABLE, message })
  }
  assert.ok(process.memoryUsage().rss - before < 2 ** 28)
})

test('rejects at its timeout when nothing responds', async (t) => {
  const silent = await strangerWith(t, new Uint8Array(0), 'waits')
  await assert.rejects(connect(silent, { connectTimeout: 100 }), {
    ...UNAVAILABLE,
    message: /no answer within/,
  })
  await assert.rejects(connect('/nowhere.sock', { connectTimeout: 100 }), UNAVAILABLE)
})

test('explains why an option is invalid', async () => {
  const wrong: Parameters<typeof connect>[] = [
    ['http://127.0.0.1:7373'],
    ['127.0.0.1', { timeout: 0 }],
    ['127.0.0.1', { token: 'a', tokenFile: 'b' }],
    ['127.0.0.1', { tokenFile: '/nowhere/token' }],
  ]
  for (const args of wrong) await assert.rejects(connect(...args), { code: 'ERR_INVALID_OPTION' })
})

/** Serf's tests of its RPC client and of its agent, each with an agent of this package. */

import assert from 'node:assert/strict'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { before, describe, type TestContext, test } from 'node:test'
import { Agent } from '../../../src/agent/agent.ts'
import { configure } from '../../../src/agent/config/config.ts'
import { agentFlags } from '../../../src/agent/config/settings.ts'
import { parseFlags } from '../../../src/agent/go/flags.ts'
import { AgentLog } from '../../../src/agent/log.ts'
import { RpcError } from '../../../src/agent/rpc/errors.ts'
import { RpcReader } from '../../../src/agent/rpc/reader.ts'
import { HANDSHAKE, KEYS, REQUEST_HEADER, STREAM } from '../../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../../src/agent/rpc/writer.ts'
import { dialAgent } from '../../../src/cli/connect.ts'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import type { Scope } from '../../support/networks/virtual-network.ts'
import { freeze } from '../../support/processes/child-process.ts'
import { RPC_TOKEN, SerfAgent } from '../../support/processes/serf-agent.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { startPeer } from './peer.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const OTHER = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8='
const THIRD = 'X/GrCLASSbu8ZB8nvYaY+Tu5RJ8MZ/NUZbIyVsTLyqs='
const WAIT = { within: 40_000 }
const QUERY_TIMEOUT_NS = 3_000_000_000n
const fresh = (name: string) => join(temporaryFolder('folkmoot-rpc-'), name)
const text = (bytes: Uint8Array | null) => textOf(bytes ?? new Uint8Array(0))

async function served(t: Scope, name: string, flags: string[] = [], token = '') {
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name, flags, token })
  const client = await dialAgent(agent.rpc, token)
  t.after(() => client.close())
  return { agent, client }
}

/** Reads a feed up to the first item that fits. The feed stays open. */
async function found<Item>(feed: AsyncIterator<Item>, fits: (item: Item) => boolean): Promise<Item> {
  for (let next = await feed.next(); !next.done; next = await feed.next())
    if (fits(next.value)) return next.value
  throw new Error('the feed ended')
}

test('TestAgent_eventHandler: the handler of a new agent receives one event, its own join', async (t) => {
  const file = fresh('heard')
  const { client } = await served(t, 'n1', ['-event-handler', `echo $SERF_EVENT >> ${file}; cat >> ${file}`])
  await eventually('heard', () => existsSync(file) && readFileSync(file, 'utf8').includes('n1'), WAIT)
  await client.call('event', { name: 'after', payload: null, coalesce: false })
  await eventually('the next', () => readFileSync(file, 'utf8').includes('user\n'), WAIT)
  assert.match(readFileSync(file, 'utf8'), /^member-join\nn1\t127\.\S+\t\t\nuser\n$/)
})

test('TestAgentShutdown_multiple: five calls return no error', async (t) => {
  const cluster = await startPeer(t, 'n1')
  const files = { read: () => '', list: () => undefined }
  const config = configure(parseFlags(agentFlags(), []), files, 'n1')
  const agent = new Agent(cluster, config, new AgentLog('INFO', () => new Date(0)), {
    now: () => performance.now(),
    date: () => Date.now(),
    schedule: () => () => undefined,
    isSame: (a, b) => a === b,
    runtime: () => ({}),
    gauges: () => [],
    run: async () => ({ failure: '', output: new Uint8Array(0) }),
  })
  for (let i = 0; i < 5; i++) await agent.shutdown()
  assert.equal(await agent.ended, 'shut-down')
})

test('TestAgentTagsFile: tags set on one agent are those of the next that uses the file', async (t) => {
  const file = fresh('tags.json')
  const { agent, client } = await served(t, 'n1', [`-tags-file=${file}`])
  await client.call('tags', { tags: { tag1: 'val1', tag2: '<val2>' }, deleteTags: null })
  assert.equal(readFileSync(file, 'utf8'), '{\n  "tag1": "val1",\n  "tag2": "\\u003cval2\\u003e"\n}')
  assert.equal(statSync(file).mode & 0o777, 0o600)
  await agent.kill()
  const next = await served(t, 'n2', [`-tags-file=${file}`])
  const [member] = await next.client.call('members')
  assert.deepEqual({ ...member.tags }, { tag1: 'val1', tag2: '<val2>' })
  await next.agent.prints(`Restored 2 tag(s) from ${file}`)
})

test('TestAgentKeyringFile: loads the three keys of a file, and saves changes', async (t) => {
  const file = fresh('keys.json')
  writeFileSync(file, JSON.stringify([KEY, OTHER, THIRD]))
  const { agent, client } = await served(t, 'n1', [`-keyring-file=${file}`], RPC_TOKEN)
  assert.equal((await client.call('list-keys')).keys?.size, 3)
  await agent.prints(`Restored keyring with 3 keys from ${file}`)
  await client.call('use-key', OTHER)
  await client.call('remove-key', THIRD)
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')).sort(), [KEY, OTHER].sort())
  assert.equal(JSON.parse(readFileSync(file, 'utf8'))[0], OTHER)
})

test('TestCommandRun_join: -join with -replay leads to two members', async (t) => {
  const seed = await startPeer(t, 'n1')
  const second = await served(t, 'n2', ['-replay', `-join=${seed.localMember().address}`])
  assert.equal((await second.client.call('members')).length, 2)
  await second.agent.prints(
    '==> Joining cluster...(replay: true)\n    Join completed. Synced with 1 initial agents\n',
  )
})

test('TestCommandRun_advertiseAddr: members receive the advertised address, in four bytes', async (t) => {
  const { client, agent } = await served(t, 'n1', ['-advertise=127.0.0.10:12345'])
  const [member] = await client.call('members')
  assert.deepEqual([member.addr, member.port], [Uint8Array.of(127, 0, 0, 10), 12_345])
  assert.match(agent.output, /^ {4}Advertise addr: '127\.0\.0\.10:12345'$/m)
})

test('TestRPCClientJoin, TestRPCClientMembers: one member, a join by name/ip returns 1, then two members', async (t) => {
  const [one, two] = await Promise.all([served(t, 'n1'), startPeer(t, 'n2')])
  assert.equal((await one.client.call('members')).length, 1)
  assert.equal(
    await one.client.call('join', { existing: [`n2/${two.localMember().address}`], replay: false }),
    1,
  )
  assert.equal((await one.client.call('members')).length, 2)
  assert.equal(
    await one.client.call('join', { existing: [one.agent.ip], replay: false }),
    1,
    'ourselves count, as they do there',
  )
})

test('TestRPCClientMembersFiltered: filters by name, tags and status', async (t) => {
  // With these flags half a minute passes until n1 declares a member dead that stands still.
  const patient = ['-profile=wan', '-broadcast-timeout=30s']
  const one = await served(t, 'n1', ['-tag=tag1=val1', '-tag=tag2=val2', ...patient])
  const two = await served(t, 'n2', [`-join=${one.agent.ip}`])
  await eventually('two', async () => (await one.client.call('members')).length === 2, WAIT)
  const count = async (tags: Record<string, string>, status: string, name: string) =>
    (await one.client.call('members-filtered', { tags, status, name })).length
  assert.deepEqual([await count({}, '', '.*'), await count({}, '', 'bad')], [2, 0])
  assert.equal(await count({ tag1: 'val1' }, '', ''), 1)
  assert.equal(await count({ tag1: 'val1', tag2: 'val2' }, '', ''), 1)
  assert.equal(await count({ tag1: 'val1', tag2: 'bad' }, '', ''), 0)
  // A join intent of n2 that came after the leave would refute it, so n1 must know the last one,
  // and n2 must stand still.
  const time = async ({ client }: typeof one) => Number((await client.call('stats')).serf.member_time)
  await eventually('n1 knows the join of n2', async () => (await time(one)) >= (await time(two)), WAIT)
  await freeze(two.agent.child)
  await one.client.call('force-leave', { node: 'n2', prune: false })
  assert.deepEqual([await count({}, 'alive', ''), await count({}, 'leaving', '')], [1, 1])
})

test('TestRPCClientForceLeave, TestRPCClientForceLeave_prune: a failed member becomes left, and is then pruned', async (t) => {
  const one = await served(t, 'n1')
  const two = await startPeer(t, 'n2')
  await two.join([one.agent.ip])
  await two.shutdown()
  const status = async () => (await one.client.call('members')).find(({ name }) => name === 'n2')?.status
  await eventually('failed', async () => (await status()) === 'failed', WAIT)
  await one.client.call('force-leave', { node: 'n2', prune: false })
  assert.equal(await status(), 'left')
  await one.client.call('force-leave', { node: 'n2', prune: true })
  assert.equal((await one.client.call('members')).length, 1)
})

test('TestIPCEventStream: of a stream with three filters and Seq 42 three of five events pass, with the ID of this client', async (t) => {
  const { agent, client } = await served(t, 'n1')
  const [host, port] = agent.rpc.split(':')
  const socket = connect({ host, port: Number(port) })
  t.after(() => socket.destroy())
  const reader = new RpcReader(1 << 20)
  const records: Map<unknown, unknown>[] = []
  socket.on('data', (chunk) => {
    reader.push(chunk)
    for (let next = reader.next(); next !== undefined; next = reader.next())
      if (next.value instanceof Map) records.push(next.value)
  })
  const writer = new RpcWriter()
  REQUEST_HEADER.write(writer, { command: 'handshake', seq: 1 })
  HANDSHAKE.write(writer, 1)
  REQUEST_HEADER.write(writer, { command: 'stream', seq: 42 })
  STREAM.write(writer, 'user:foobar,member-join,query:deploy')
  socket.write(writer.copy())
  await eventually('both answers', () => records.length === 2, WAIT)
  records.length = 0
  for (const name of ['foobar', 'other'])
    await client.call('event', { name, payload: utf8('x'), coalesce: false })
  const query = {
    filterNodes: null,
    filterTags: null,
    requestAck: false,
    relayFactor: 0,
    timeout: QUERY_TIMEOUT_NS,
  }
  for (const name of ['other', 'deploy']) await client.query({ ...query, name, payload: utf8('y') })
  await (await startPeer(t, 'n2')).join([agent.ip])
  const isOf = (event: string, name: string) => (record: Map<unknown, unknown>) =>
    record.get('Event') === event &&
    JSON.stringify([...record], (_key, value) => (value instanceof Map ? [...value] : value)).includes(name)
  await eventually('the join of n2', () => records.some(isOf('member-join', 'n2')), WAIT)
  const events = records.filter((record) => record.has('Event')).map((record) => Object.fromEntries(record))
  const of = (event: string) => events.filter((record) => record.Event === event)
  assert.deepEqual(of('user'), [
    { Coalesce: false, Event: 'user', LTime: 1, Name: 'foobar', Payload: utf8('x') },
  ])
  const [asked, ...more] = of('query')
  assert.deepEqual([asked.ID, asked.Name, asked.Payload, more], [1, 'deploy', utf8('y'), []])
  const headers = records.filter((record) => record.has('Seq')).map((record) => Object.fromEntries(record))
  assert.equal(headers.length, events.length)
  for (const header of headers) assert.deepEqual(header, { Error: '', Seq: 42 })
})

test('TestRPCClientAuth: without the key nothing, with it everything', async (t) => {
  const file = fresh('a.json')
  writeFileSync(file, '{"rpc_auth":"foobar"}')
  const { agent, client } = await served(t, 'n1', [`-config-file=${file}`])
  await assert.rejects(
    client.call('event', { name: 'deploy', payload: null, coalesce: false }),
    /Authentication required/,
  )
  const known = await dialAgent(agent.rpc, 'foobar')
  await known.call('event', { name: 'deploy', payload: null, coalesce: false })
  known.close()
  await assert.rejects(dialAgent(agent.rpc, 'wrong'), /Invalid authentication token/)
})

async function failure(
  call: Promise<unknown>,
): Promise<{ message: string; messages: Record<string, string> }> {
  try {
    await call
  } catch (error) {
    if (error instanceof RpcError) return { message: error.message, messages: KEYS.read(error.body).messages }
    throw error
  }
  throw new Error('it did not fail')
}

test('TestRPCClient_Keys: the life of a key', async (t) => {
  const { client } = await served(t, 'n1', [`-encrypt=${KEY}`], RPC_TOKEN)
  const counts = async () => Object.fromEntries((await client.call('list-keys')).keys ?? [])
  assert.deepEqual(await counts(), { [KEY]: 1 })
  assert.match((await failure(client.call('use-key', OTHER))).messages.n1, /not in the keyring/)
  assert.match((await failure(client.call('install-key', 'badkey'))).message, /illegal base64 data/)
  for (let i = 0; i < 2; i++) await client.call('install-key', OTHER)
  assert.deepEqual(await counts(), { [KEY]: 1, [OTHER]: 1 })
  assert.match((await failure(client.call('remove-key', KEY))).messages.n1, /not allowed/)
  for (let i = 0; i < 2; i++) await client.call('use-key', OTHER)
  await client.call('remove-key', KEY)
  assert.deepEqual(await counts(), { [OTHER]: 1 })
})

describe('an agent that the tests share', () => {
  const scope = suiteScope()
  const file = fresh('heard')
  let agent: SerfAgent
  before(async () => {
    const handlers = [`user:deploy=cat > ${file}`, 'query:deploy=printf "$SERF_QUERY_NAME "; cat']
    const flags = handlers.map((handler) => `-event-handler=${handler}`)
    agent = await SerfAgent.run(scope, { program: 'folkmoot', name: 'n1', flags, token: RPC_TOKEN })
    // Its own join is held back for a second, and must not appear in a stream.
    await agent.prints('Received event: member-join')
  })

  async function dial(t: TestContext) {
    const client = await dialAgent(agent.rpc, RPC_TOKEN)
    t.after(() => client.close())
    return client
  }

  test('TestAgentUserEvent, TestRPCClientUserEvent: an event reaches the own handler with its payload', async (t) => {
    const client = await dial(t)
    await client.call('event', { name: 'deploy', payload: utf8('foo'), coalesce: false })
    await eventually('heard', () => existsSync(file) && readFileSync(file, 'utf8') === 'foo\n', WAIT)
  })

  test('TestAgentQuery_BadPrefix: names of Serf itself cannot be asked', async (t) => {
    const client = await dial(t)
    const query = {
      filterNodes: null,
      filterTags: null,
      requestAck: false,
      relayFactor: 0,
      timeout: 0,
      payload: null,
    }
    await assert.rejects(client.query({ ...query, name: '_serf_test' }), /cannot contain the '_serf_' prefix/)
  })

  test('TestRPCClientMonitor: buffered lines come first, and a failed join is logged', async (t) => {
    const client = await dial(t)
    const { pushed: feed } = await client.monitor('debug')
    await found(feed, (line) => line.includes('Accepted client'))
    await client.call('join', { existing: [], replay: false })
    await found(feed, (line) => line.includes('joining'))
  })

  test('TestRPCClientStream_User: a stream with several filters delivers matching events as whole records', async (t) => {
    const client = await dial(t)
    const { pushed: feed } = await client.stream('user:foobar,member-leave,query:deploy')
    const time = Number((await client.call('stats')).serf.event_time)
    await client.call('event', { name: 'other', payload: null, coalesce: false })
    await client.call('event', { name: 'foobar', payload: utf8('baz'), coalesce: false })
    assert.deepEqual(await found(feed, () => true), {
      event: 'user',
      lTime: time + 1,
      name: 'foobar',
      payload: utf8('baz'),
      coalesce: false,
    })
    await client.call('event', { name: 'foobar', payload: utf8(''), coalesce: false })
    const nothing = await found(feed, () => true)
    assert.ok('payload' in nothing && nothing.payload === null, 'no payload is nil, as in the original')
  })

  test('TestRPCClientUpdateTags: the new tag shows at once', async (t) => {
    const client = await dial(t)
    await client.call('tags', { tags: { testing: '1' }, deleteTags: null })
    assert.equal((await client.call('members'))[0].tags.testing, '1')
  })

  test('TestRPCClientQuery: the handler sees name and payload; one ack and its answer come back', async (t) => {
    const client = await dial(t)
    const { pushed: feed } = await client.query({
      filterNodes: null,
      filterTags: {},
      requestAck: true,
      relayFactor: 0,
      timeout: QUERY_TIMEOUT_NS,
      name: 'deploy',
      payload: utf8('foo'),
    })
    const records: string[] = []
    for await (const { type, from, payload } of feed) records.push(`${type} ${from} ${text(payload)}`)
    assert.deepEqual(records.sort(), ['ack n1 ', 'response n1 deploy foo\n'])
  })

  test('TestRPCClientStream_Query, TestRPCClientStream_Query_Respond: a query on a stream is answered from it', async (t) => {
    const client = await dial(t)
    const { pushed: feed } = await client.stream('query')
    const lTime = Number((await client.call('stats')).serf.query_time)
    const asked = await client.query({
      filterNodes: null,
      filterTags: {},
      requestAck: true,
      relayFactor: 0,
      timeout: QUERY_TIMEOUT_NS,
      name: 'ping',
      payload: utf8('x'),
    })
    const record = await found(feed, () => true)
    assert.deepEqual(record, { event: 'query', id: 1, lTime, name: 'ping', payload: utf8('x') })
    await client.call('respond', { id: 1, payload: utf8('ok') })
    const records: string[] = []
    for await (const { type, from, payload } of asked.pushed) records.push(`${type} ${from} ${text(payload)}`)
    assert.deepEqual(records.sort(), ['ack n1 ', 'response n1 ok'])
  })

  test('TestRPCClient_Keys_EncryptionDisabledError: all four fail and name the node', async (t) => {
    const client = await dial(t)
    for (const command of ['install-key', 'use-key', 'remove-key'] as const) {
      const { message, messages } = await failure(client.call(command, KEY))
      assert.deepEqual([message, Object.keys(messages)], ['1/1 nodes reported failure', ['n1']])
      assert.match(messages.n1, /encryption not enabled/)
    }
    assert.match((await failure(client.call('list-keys'))).messages.n1, /encryption not enabled/)
  })

  test('TestRPCClientStats, TestRPCClientGetCoordinate: the own name; the own coordinate, and none of nobody', async (t) => {
    const client = await dial(t)
    assert.equal((await client.call('stats')).agent.name, 'n1')
    assert.equal((await client.call('get-coordinate', 'n1'))?.vec?.length, 8)
    assert.equal(await client.call('get-coordinate', 'nope'), undefined)
  })

  // This test adds a member, so it comes last.
  test('TestRPCClientStream_Member: one member with all its fields', async (t) => {
    const client = await dial(t)
    const { pushed: feed } = await client.stream('*')
    await (await startPeer(t, 'n2')).join([agent.ip])
    const record = await found(feed, ({ event }) => event === 'member-join')
    assert.ok('members' in record)
    const [{ addr, port, ...member }] = record.members
    assert.deepEqual([addr.length, port], [4, 7946])
    assert.deepEqual(member, {
      name: 'n2',
      tags: member.tags,
      status: 'alive',
      protocolMin: 1,
      protocolMax: 5,
      protocolCur: 2,
      // A library member, which accepts links.
      delegateMin: 1,
      delegateMax: 5,
      delegateCur: 5,
    })
  })
})

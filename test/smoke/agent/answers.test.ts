/**
 * Answers of the RPC server: every call is answered or rejected, each answer has the body that its
 * client expects, and a closed connection ends all calls.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Agent } from '../../../src/agent/agent.ts'
import { MAX_UNREAD_BYTES } from '../../../src/agent/clients/push-queue.ts'
import { RpcSession } from '../../../src/agent/clients/session.ts'
import { RpcClient, RpcClosed } from '../../../src/agent/rpc/client.ts'
import { RpcError } from '../../../src/agent/rpc/errors.ts'
import { HANDSHAKE, REQUEST_HEADER, RESPONSE_HEADER } from '../../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../../src/agent/rpc/writer.ts'

const broken = () => {
  throw new Error('the agent is leaving')
}
const refusing = new Proxy({}, { get: () => broken })
/** An agent on which every command fails, except that it lists no members. */
const agent: Agent = Object.assign(Object.create(null), {
  cluster: new Proxy(
    { members: () => [], keys: refusing },
    { get: (known, name) => Reflect.get(known, name) ?? broken },
  ),
  config: { rpcAuth: '', handlers: [] },
  environment: {
    now: () => 0,
    schedule: (ms: number, call: () => void) => {
      const timer = setTimeout(call, ms)
      return () => clearTimeout(timer)
    },
  },
  agentMetrics: { count: () => undefined },
  patterns: { isValid: broken },
  log: () => undefined,
  leave: async () => broken(),
  left: () => undefined,
})

/** A client and a session that are connected to each other. */
function connected(): RpcClient {
  const session = new RpcSession(agent, {
    peer: 'test',
    isPrivate: true,
    write: (bytes) => setImmediate(() => client.onData(bytes)),
    waiting: () => 0,
    pause: () => undefined,
    resume: () => undefined,
    close: () => setImmediate(() => client.onEnded()),
  })
  const client: RpcClient = new RpcClient({
    write: (bytes) => setImmediate(() => session.onData(bytes)),
    close: () => session.onClosed(),
  })
  return client
}

const CALLS: Record<string, (client: RpcClient) => Promise<unknown>> = {
  join: (client) => client.call('join', { existing: ['x'], replay: false }),
  'members-filtered': (client) => client.call('members-filtered', { tags: null, status: '', name: 'x' }),
  event: (client) => client.call('event', { name: 'x', payload: null, coalesce: false }),
  'force-leave': (client) => client.call('force-leave', { node: 'x', prune: false }),
  tags: (client) => client.call('tags', { tags: {}, deleteTags: null }),
  stats: (client) => client.call('stats'),
  'get-coordinate': (client) => client.call('get-coordinate', 'x'),
  'list-keys': (client) => client.call('list-keys'),
  'install-key': (client) => client.call('install-key', 'x'),
  'use-key': (client) => client.call('use-key', 'x'),
  'remove-key': (client) => client.call('remove-key', 'x'),
  why: (client) => client.call('why', 'x'),
  doctor: (client) => client.call('doctor'),
  'rotate-keys': (client) => client.call('rotate-keys', { key: '', grace: 0 }),
  respond: (client) => client.call('respond', { id: 1, payload: null }),
  query: (client) =>
    client.query({
      filterNodes: null,
      filterTags: null,
      requestAck: false,
      relayFactor: 0,
      timeout: 0,
      name: 'x',
      payload: null,
    }),
  leave: (client) => client.call('leave'),
}

test('answers a failed command with its error and the expected body', async () => {
  const client = connected()
  await client.call('handshake', 1)
  for (const [name, call] of Object.entries(CALLS)) {
    await assert.rejects(call(client), RpcError, name)
    // The next answer is read correctly, so no body was missing or left over.
    assert.deepEqual(await client.call('members'), [], name)
  }
})

test('rejects a call when the agent ends in the middle of its answer', async () => {
  const client = new RpcClient({ write: () => undefined, close: () => undefined })
  const members = client.call('members')
  const header = new RpcWriter()
  RESPONSE_HEADER.write(header, { error: '', seq: 1 })
  client.onData(header.copy())
  client.onEnded()
  await assert.rejects(members, RpcClosed)
})

test('stops serving a client that does not read its answers', () => {
  let written = 0
  let flow = ''
  const session = new RpcSession(agent, {
    peer: 'test',
    write: (bytes) => {
      written += bytes.length
    },
    waiting: () => written,
    pause: () => {
      flow = 'paused'
    },
    resume: () => {
      flow = 'resumed'
    },
    close: () => undefined,
  })
  const requests = new RpcWriter()
  REQUEST_HEADER.write(requests, { command: 'handshake', seq: 1 })
  HANDSHAKE.write(requests, 1)
  for (let i = 0; i < 30_000; i++) REQUEST_HEADER.write(requests, { command: 'members', seq: 2 })
  session.onData(requests.copy())
  assert.equal(flow, 'paused')
  assert.ok(written < MAX_UNREAD_BYTES + 100, `${written} bytes`)
  written = 0
  session.onDrained()
  assert.ok(written > MAX_UNREAD_BYTES, 'it goes on where it was')
})

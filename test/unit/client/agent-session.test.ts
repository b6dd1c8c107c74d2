/** The requests that a client sends to an agent, and how it reads responses and errors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RpcClosed } from '../../../src/agent/rpc/client.ts'
import { RpcError } from '../../../src/agent/rpc/errors.ts'
import { RpcMalformed } from '../../../src/agent/rpc/reader.ts'
import { errorOf } from '../../../src/client/agent-session.ts'
import { ClientClosed, KeysUnconfirmed } from '../../../src/errors/agent.ts'
import type { QueryRequest } from '../../../src/mail/commands.ts'
import { ScriptedAgent } from './scripted-agent.ts'
import { settled } from './virtual-timers.ts'

async function startQuery(nodes: string[]) {
  const agent = new ScriptedAgent()
  const reports: string[] = []
  const request: QueryRequest = {
    name: 'q',
    payload: null,
    nodes,
    tags: {},
    requestAck: true,
    relayFactor: 0,
    timeout: 1,
  }
  await agent.session.query(request, {
    answered: ({ from, payload }) => reports.push(`${from} answered ${payload.length}`),
    acknowledged: (from) => reports.push(`${from} acknowledged`),
    ended: () => reports.push('ended'),
  })
  return { agent, reports, filterNodes: Reflect.get(Object(agent.requests[0][1]), 'filterNodes') }
}

test('authenticates only if it has a token', async () => {
  const [open, guarded] = [new ScriptedAgent(), new ScriptedAgent()]
  await Promise.all([open.session.greet(''), guarded.session.greet('secret')])
  assert.deepEqual([open.commands, guarded.commands], [['handshake'], ['handshake', 'auth']])
})

test('reports the acks, responses and end of a query, and skips unknown records', async () => {
  const { agent, reports, filterNodes } = await startQuery(['a'])
  assert.deepEqual(filterNodes, ['a'])
  agent.push(
    { Type: 'ack', From: 'a' },
    { Type: 'other', From: 'a' },
    { Type: 'response', From: 'a', Payload: Uint8Array.of(1) },
    { Type: 'response', From: 'b', Payload: null },
    { Type: 'done' },
  )
  await settled()
  assert.deepEqual(reports, ['a acknowledged', 'a answered 1', 'b answered 0', 'ended'])
})

test('does not take a lost connection for the deadline of a query', async () => {
  const { agent, reports, filterNodes } = await startQuery([])
  assert.equal(filterNodes, null)
  agent.session.onEnded()
  await settled()
  assert.deepEqual(reports, [])
})

test('returns integers in statistics as numbers, and coordinates only if the agent has them', async () => {
  const agent = new ScriptedAgent()
  agent.stats = { serf: { members: '3', encrypted: 'false' } }
  assert.deepEqual((await agent.session.stats()).serf, { members: 3, encrypted: 'false' })
  agent.bodies['get-coordinate'] = { Ok: false }
  assert.equal(await agent.session.coordinate('a'), undefined)
  agent.bodies['get-coordinate'] = { Ok: true, Coord: { Vec: [0.5], Error: 1.5 } }
  assert.deepEqual(await agent.session.coordinate('a'), {
    vector: [0.5],
    error: 1.5,
    adjustment: 0,
    height: 0,
  })
})

test('replaces tags by deleting those that are not given', async () => {
  const agent = new ScriptedAgent()
  agent.stats = { tags: { role: 'web', zone: 'b' } }
  await agent.session.setTags({ role: 'db' })
  assert.equal(JSON.stringify(agent.requests[1]), '["tags",{"tags":{"role":"db"},"deleteTags":["zone"]}]')
})

test('rejects a key operation with its partial result, unless the connection was lost', async () => {
  const agent = new ScriptedAgent()
  agent.errors['list-keys'] = '1/2 nodes reported failure'
  agent.bodies['list-keys'] = { NumNodes: 2, NumErr: 1, NumResp: 2 }
  await assert.rejects(
    agent.session.listKeys(),
    (error) => error instanceof KeysUnconfirmed && error.result.numErrors === 1,
  )
  agent.session.onEnded()
  await assert.rejects(agent.session.listKeys(), RpcClosed)
})

test('turns each failure into an error with a code and a reason', () => {
  const pattern = 'query: tag role has a pattern that RE2 does not read, or that is too large'
  const cases: [error: unknown, code: string, message: RegExp][] = [
    [new ClientClosed('stats'), 'ERR_CLIENT_CLOSED', /^stats: the client was closed$/],
    [new RpcError('1 error:\n\t* bad\n', null), 'ERR_AGENT_REFUSED', /rejected it: 1 error: bad$/],
    [new RpcError(pattern, null), 'ERR_INVALID_ARGUMENT', /tag role/],
    [new RpcClosed(), 'ERR_AGENT_UNAVAILABLE', /unavailable: it has ended the connection$/],
    [new RpcClosed(new RpcMalformed('junk')), 'ERR_AGENT_UNAVAILABLE', /the protocol of agents: .*junk$/],
    [new RpcClosed(new Error('reset')), 'ERR_AGENT_UNAVAILABLE', /unavailable: reset$/],
    [new Error('late'), 'ERR_AGENT_UNAVAILABLE', /unavailable: late$/],
  ]
  for (const [error, code, message] of cases)
    assert.throws(
      () => {
        throw errorOf('call', 'here', error)
      },
      { code, message },
    )
})

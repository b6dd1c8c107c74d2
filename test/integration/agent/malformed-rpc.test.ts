/**
 * Malformed bodies for every RPC command: a Serf agent and this one give the same answers, and hang
 * up at the same commands. The commands that only this agent has follow the same rule.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { before, describe, test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { Packr } from 'msgpackr'
import { RpcReader } from '../../../src/agent/rpc/reader.ts'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { type Program, RPC_TOKEN, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { folkmootAt } from '../cli/in-process.ts'

const packr = new Packr({ useRecords: false, variableMapSize: true })
const pack = (...values: unknown[]) => Buffer.concat(values.map((value) => packr.pack(value)))
const HANDSHAKE = pack({ Command: 'handshake', Seq: 1 }, { Version: 1 })
const AUTH_SEQ = 98
/** The errors that an agent answered with, and whether it hung up. */
interface Answers {
  errors: string[]
  isClosed: boolean
}

/**
 * Sends bytes after a handshake and the agent's token, and reads until the agent hangs up or has answered the request
 * with the number `last`.
 */
async function exchange(
  agent: { rpc: string; token?: string },
  bytes: Uint8Array,
  last: number,
): Promise<Answers> {
  const [host, port] = agent.rpc.split(':')
  const socket = connect({ host, port: Number(port) })
  const reader = new RpcReader(1 << 20)
  const errors: string[] = []
  let isClosed = false
  let isAnswered = false
  socket.on('error', () => undefined)
  socket.on('close', () => {
    isClosed = true
  })
  socket.on('data', (chunk) => {
    reader.push(chunk)
    for (let next = reader.next(); next !== undefined; next = reader.next()) {
      if (!(next.value instanceof Map) || !next.value.has('Error')) continue
      if (Number(next.value.get('Seq')) === AUTH_SEQ) continue
      errors.push(String(next.value.get('Error')))
      if (Number(next.value.get('Seq')) === last) isAnswered = true
    }
  })
  await once(socket, 'connect')
  const auth = agent.token ? [pack({ Command: 'auth', Seq: AUTH_SEQ }, { AuthKey: agent.token })] : []
  socket.write(Buffer.concat([HANDSHAKE, ...auth, bytes]))
  await eventually('the agent hangs up or answers', () => isClosed || isAnswered, { every: 5 })
  socket.destroy()
  return { errors, isClosed }
}

/** Commands with a body in which one field has a value of the wrong type or range. */
const WRONG: [string, Record<string, unknown>][] = [
  ['handshake', { Version: 'one' }],
  ['handshake', { Version: 2 ** 40 }],
  ['auth', { AuthKey: 5 }],
  ['event', { Name: 7 }],
  ['event', { Name: 'x', Payload: { a: 1 } }],
  ['event', { Name: 'x', Coalesce: 'yes' }],
  ['force-leave', { Node: ['n1'] }],
  ['force-leave', { Node: 'nobody', Prune: 'no' }],
  ['join', { Existing: 'n1' }],
  ['join', { Existing: [1, 2] }],
  ['members-filtered', { Tags: 3 }],
  ['members-filtered', { Status: { a: 1 } }],
  ['tags', { Tags: 'a=b' }],
  ['tags', { DeleteTags: { a: 1 } }],
  ['stream', { Type: 5 }],
  ['monitor', { LogLevel: true }],
  ['stop', { Stop: 'me' }],
  ['stop', { Stop: -1 }],
  ['query', { Name: 'x', Timeout: 'soon' }],
  ['query', { Name: 'x', RelayFactor: 999 }],
  ['query', { Name: 'x', FilterNodes: 'n1' }],
  ['respond', { ID: -3 }],
  ['install-key', { Key: 1.5 }],
  ['use-key', { Key: ['a'] }],
  ['remove-key', { Key: { a: 'b' } }],
  ['get-coordinate', { Node: 9 }],
]
const OWN_COMMANDS: [string, Record<string, unknown>][] = [
  ['why', { Node: 9 }],
  ['rotate-keys', { Key: 9 }],
  ['rotate-keys', { Key: '', Grace: -1 }],
]
/** Values that are no records at all. */
const NO_RECORDS: unknown[] = [42, -1, 'text', true, 1.5, new Uint8Array([1, 2, 3])]
const BODILESS = ['members', 'leave', 'list-keys', 'stats']

describe('invalid bodies', { skip: withoutSerf }, () => {
  const scope = suiteScope()
  const agents = new Map<Program, SerfAgent>()
  const at = (kind: Program): SerfAgent => {
    const agent = agents.get(kind)
    assert.ok(agent !== undefined)
    return agent
  }
  before(async () => {
    for (const kind of ['folkmoot', 'serf'] as const)
      agents.set(kind, await SerfAgent.run(scope, { program: kind, name: 'n1', token: RPC_TOKEN }))
    // An agent's own join is held back for a second, and must not appear in a stream.
    for (const agent of agents.values()) await agent.prints('Received event: member-join')
  })
  // The command that follows each body shows that the connection still works.
  const following = pack({ Command: 'stop', Seq: 99 }, { Stop: 7 })

  for (const [command, body] of [...WRONG, ...OWN_COMMANDS]) {
    test(`hangs up on ${command} with ${JSON.stringify(body)}`, async () => {
      const bytes = Buffer.concat([pack({ Command: command, Seq: 2 }, body), following])
      const ours = await exchange(at('folkmoot'), bytes, 99)
      assert.deepEqual(ours, { errors: [''], isClosed: true })
      const isForeign = OWN_COMMANDS.some(([own]) => own === command)
      if (!isForeign) assert.deepEqual(await exchange(at('serf'), bytes, 99), ours)
    })
  }

  for (const command of new Set(WRONG.map(([name]) => name))) {
    test(`treats ${command} with other bodies than records as Serf does`, async () => {
      for (const body of NO_RECORDS) {
        const bytes = Buffer.concat([pack({ Command: command, Seq: 2 }, body), following])
        assert.deepEqual(
          await exchange(at('folkmoot'), bytes, 99),
          { errors: [''], isClosed: true },
          String(body),
        )
      }
      for (const body of [null, [], {}, { Stranger: [{ deep: [1, 'x', new Uint8Array(3)] }] }]) {
        const bytes = Buffer.concat([pack({ Command: command, Seq: 2 }, body), following])
        const [ours, real] = await Promise.all([
          exchange(at('folkmoot'), bytes, 99),
          exchange(at('serf'), bytes, 99),
        ])
        assert.deepEqual(ours, real, JSON.stringify(body))
      }
    })
  }

  for (const command of BODILESS.filter((name) => name !== 'leave')) {
    test(`reads the body of ${command}, which has none, as the next header`, async () => {
      const bytes = Buffer.concat([pack({ Command: command, Seq: 2 }, { some: 'thing' }), following])
      const [ours, real] = await Promise.all([
        exchange(at('folkmoot'), bytes, 99),
        exchange(at('serf'), bytes, 99),
      ])
      assert.deepEqual(ours, real)
      assert.equal(ours.errors.length, 4)
    })
  }

  test('leaves both agents running', async () => {
    for (const agent of agents.values()) {
      const { stdout, exit } = await folkmootAt(agent, 'members')
      assert.equal(exit, 0)
      assert.match(stdout, /^n1 .* alive/)
    }
  })
})

test('hangs up at an extension of msgpackr, before it checks the token', async (t) => {
  const agent = await serveAgent(await tolerantMember(t), { address: '127.0.0.1:0', token: 'secret' })
  t.after(() => agent.close())
  const request = (Extra: unknown) => pack({ Command: 'members', Seq: 2, Extra })
  const plain = await exchange({ rpc: agent.address }, request(null), 2)
  assert.deepEqual(plain.errors, ['', 'Authentication required'])
  // msgpackr writes undefined as an extension of its own.
  const extended = await exchange({ rpc: agent.address }, request(undefined), 2)
  assert.ok(extended.isClosed)
  assert.ok(!extended.errors.includes('Authentication required'))
})

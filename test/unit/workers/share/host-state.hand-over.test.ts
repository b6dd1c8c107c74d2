/** The host process of a share shuts down: who is next, and what moves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from '../../../../src/mail/commands.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { PROTOCOL } from '../../../../workers/share/handshake.ts'
import { HOST_ID } from '../../../../workers/share/host-state.ts'
import { replicaOf } from '../../../../workers/share/member-state.ts'
import { LoneHost, SELF } from '../../../support/actors/lone-host.ts'

const EVENT: Command = { type: 'user-event', name: 'e', payload: null, coalesce: false }
const QUERY: Command = {
  type: 'query',
  query: 1,
  request: { name: 'q', payload: null, nodes: [], tags: {}, requestAck: false, relayFactor: 0, timeout: 0 },
}

function hostWith(...ids: number[]): LoneHost {
  const host = new LoneHost()
  for (const id of ids) host.hello(id)
  return host
}

test('the newest process takes over, after the events have gone out', () => {
  const host = hostWith(1, 2)
  host.hello(3, { protocol: PROTOCOL + 1 })
  host.handOver()
  host.report(1, 'ready')
  host.command(1, EVENT)
  host.reply('user-event')
  assert.deepEqual(host.receivers('prepare'), [2])
  assert.equal(host.count('flush-events'), 0)
  host.report(2, 'ready')
  for (const command of [EVENT, QUERY, { type: 'sync' } as const]) host.command(1, command)
  host.pass(50)
  assert.deepEqual(
    host.asked.map(({ type }) => type),
    ['user-event', 'flush-events', 'sync'],
  )
  assert.deepEqual(host.results, [])
  host.reply('flush-events')
  host.pass(50)
  assert.deepEqual(host.results, ['prepared'])
  assert.deepEqual(host.receivers('dismiss'), [])
  assert.deepEqual(host.told.at(-1), { type: 'flush-deliveries' })
  assert.deepEqual(
    [1, 2].map((id) => host.got(id, 'closed')[0].successor),
    ['other', 'you'],
  )
  assert.deepEqual(host.states(3), ['wait'])
  assert.deepEqual(host.disconnected, [1, 2, 3])
})

test('a closing member gets no commands', () => {
  const host = hostWith(1, 2)
  host.hello(3, { tags: { a: 'b' } })
  host.state.onClosing()
  const [asked, told] = [host.asked.length, host.told.length]
  host.command(1, { type: 'sync' })
  host.state.onDisconnected(3)
  host.pass(1_000)
  assert.equal(host.asked.length, asked)
  assert.equal(host.told.length, told)
})

test('a blocked process does not delay the hand-over', () => {
  const host = hostWith(1, 2, 3, 4)
  host.handOver()
  host.pass(1_499)
  assert.deepEqual(host.receivers('prepare'), [4])
  host.pass(1)
  host.pass(1_000)
  host.report(3, 'preparing')
  host.pass(1_499)
  assert.deepEqual(host.receivers('prepare'), [4, 3])
  host.pass(1)
  host.report(2, 'ready')
  host.reply('flush-events')
  assert.deepEqual(host.results, ['prepared'])
  assert.deepEqual(host.receivers('dismiss'), [4, 3])
})

test('the next process is asked immediately if one is unable, exits or leaves', () => {
  const host = hostWith(1, 2, 3, 4)
  host.handOver()
  host.report(4, 'unable')
  host.state.onDisconnected(3)
  host.command(2, { type: 'leave' })
  assert.deepEqual(host.receivers('prepare'), [4, 3, 2, 1])
  host.report(1, 'unable')
  host.reply('flush-events')
  assert.deepEqual(host.results, ['unprepared'])
})

test('a slow successor is the only one asked, and gets 15 s', () => {
  const host = hostWith(1, 2)
  host.handOver()
  for (let second = 1; second <= 15; second++) {
    assert.equal(host.count('flush-events'), 0)
    host.report(2, 'preparing')
    host.pass(1_000)
  }
  assert.deepEqual(host.receivers('prepare'), [2])
  assert.equal(host.count('flush-events'), 1)
})

test('the host process waits 6 s for a blocked successor', () => {
  const host = hostWith(1)
  host.handOver()
  host.pass(5_999)
  assert.deepEqual(host.receivers('prepare'), [1])
  assert.equal(host.count('flush-events'), 0)
  host.pass(1)
  host.reply('flush-events')
  assert.deepEqual(host.results, ['unprepared'])
  assert.equal(host.got(1, 'closed')[0].successor, 'none')
})

test('a successor that exits is not named', () => {
  const host = hostWith(1, 2)
  host.handOver()
  host.report(2, 'ready')
  host.state.onDisconnected(2)
  host.reply('flush-events')
  assert.deepEqual(host.results, ['unprepared'])
})

test('a new host process waits for the others to return before it chooses', () => {
  const host = new LoneHost({ shared: { tags: {}, overrides: {}, expected: 1 } })
  host.handOver()
  host.hello(1, { isReturning: true })
  assert.deepEqual(host.receivers('prepare'), [1])
})

test('a shutdown without a leave is no leave, but waits for that of the last process', () => {
  const alone = hostWith(1)
  alone.command(1, { type: 'leave' })
  alone.handOver()
  alone.reply('flush-events')
  assert.deepEqual(alone.results, ['last'])
  assert.equal(alone.count('leave'), 0)
  const host = hostWith(1)
  host.handOver()
  host.command(1, { type: 'leave' })
  host.reply('flush-events')
  assert.deepEqual(host.results, [])
  host.reply('leave')
  assert.deepEqual(host.results, ['last'])
})

test('events that gossip accepts during the flush are flushed too, for a second', () => {
  for (const end of ['accepted', 'time']) {
    const host = hostWith(1)
    host.command(HOST_ID, EVENT)
    host.handOver()
    host.report(1, 'ready')
    if (end === 'accepted') host.reply('user-event')
    else host.pass(1_000)
    host.reply('flush-events')
    assert.deepEqual(host.results, [])
    host.reply('flush-events')
    assert.deepEqual(host.results, ['prepared'])
  }
})

test('in-flight queries get a second for their responses', () => {
  const host = hostWith(1)
  host.command(1, QUERY)
  host.handOver()
  host.report(1, 'ready')
  host.reply('flush-events')
  host.pass(999)
  assert.deepEqual(host.results, [])
  host.pass(1)
  assert.deepEqual(host.results, ['prepared'])
})

test('waiting processes get the state of the member in the stable format', () => {
  const host = new LoneHost({ shared: { tags: {}, overrides: { zone: null }, expected: 0 } })
  const verify = { verifyIncoming: false, verifyOutgoing: true }
  const { memory, buffer } = host.crash
  memory.saveNumbers(5, 6, 7, 8)
  memory.saveTags(encodeTags({ role: 'web' }, 5))
  const keysOption = Array.from({ length: 16 }, (_, i) => i)
  memory.saveKeys([Uint8Array.of(1, 2)], Uint8Array.from(keysOption))
  memory.saveVerification(verify)
  const wanted = ['127.0.0.2', '::1'].map((ip) => ({ name: ip, ip, port: 1, opener: new Uint8Array(0) }))
  host.state.route({ type: 'watchers', ip: '', wanted })
  host.hello(1, { protocol: PROTOCOL + 1 })
  host.handOver()
  host.reply('flush-events')
  assert.deepEqual(host.results, ['unprepared'])
  // Later versions read exactly this.
  const member = {
    ...{ self: SELF, incarnation: 5, memberTime: 6, eventTime: 7, queryTime: 8 },
    ...{ tags: { role: 'web' }, overrides: { zone: null }, keys: [[1, 2]], keysOption, verify },
    ...{ seeds: ['127.0.0.2:1', '[::1]:1'], processes: 1 },
  }
  assert.deepEqual(JSON.parse(JSON.stringify(host.responses(1)[1])), {
    state: 'vacant',
    protocol: PROTOCOL,
    member,
  })
  assert.deepEqual(replicaOf(member), { memory: buffer.slice(), overrides: { zone: null }, processes: 1 })
})

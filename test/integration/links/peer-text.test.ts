/** The text of a peer reaches logs, process warnings and errors escaped, truncated and rarely. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { type Cluster, typed } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { createAdapter } from 'folkmoot/socket.io'
import { z } from 'zod'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { localPair, PATIENT } from './members.ts'

const FORGED = '\x1b[2J\nERROR forged'
const ESCAPED = '\\x1b[2J\\nERROR forged'
const MAX_LINE_CHARS = 2_000

function recorder() {
  const lines: string[] = []
  // On a busy machine, actors warn of slow turns.
  const keep = (line: string) => void (/^(detector|gossip|dispatch): /.test(line) || lines.push(line))
  return { lines, logger: { debug: () => undefined, info: () => undefined, warn: keep, error: keep } }
}

async function loggingPair(t: TestContext, peerName = 'peer') {
  const { lines, logger } = recorder()
  const [peer, own] = [
    await tolerantMember(t, { nodeName: peerName }),
    await tolerantMember(t, { nodeName: 'own', logger }),
  ]
  await own.join([addressOf(peer)])
  await peer.waitFor({}, 2)
  return { peer, own, lines }
}

function assertSafe(text: string): void {
  assert.doesNotMatch(text, /\p{Cc}/u)
  assert.ok(text.length <= MAX_LINE_CHARS, `${text.length} characters`)
}

function fail(received: { text(): string }): never {
  throw new Error(received.text())
}

/** Resolves when the receiver has handled the messages that were published before. */
async function handled(sender: Cluster, receiver: string, topic: string): Promise<void> {
  await sender.request(receiver, topic, '1', PATIENT)
}

test('logs five escaped lines for a flood of bad messages, and still logs other problems', async (t) => {
  const { peer, own, lines } = await loggingPair(t)
  await own.subscribe('room', (message) => void message.json()).ready
  await own.subscribe('other', fail).ready
  for (let count = 0; count < 2_000; count++) await peer.publish('room', FORGED)
  await handled(peer, 'own', 'room')
  await peer.publish('other', FORGED.repeat(100_000))
  await eventually('the other topic is logged', () => lines.some((line) => line.includes('"other"')))
  assert.equal(lines.filter((line) => line.includes('"room"')).length, 5)
  for (const line of lines) assertSafe(line)
  assert.ok(lines.at(-1)?.includes(ESCAPED))
})

test('escapes and limits process warnings, and keeps the frames of their stacks', async (t) => {
  const [peer, own] = await localPair(t)
  const warnings: Error[] = []
  const keep = (warning: Error) => void (warning.name === 'FolkmootWarning' && warnings.push(warning))
  // Node's own listener would print them.
  const printers = process.listeners('warning')
  process.removeAllListeners('warning').on('warning', keep)
  t.after(() => {
    process.off('warning', keep)
    for (const printer of printers) process.on('warning', printer)
  })
  await own.subscribe('room', (message) => (message.isRequest ? '' : fail(message))).ready
  for (let count = 0; count < 50; count++) await peer.publish('room', `${FORGED}\n    at forged`.repeat(100))
  await handled(peer, 'two', 'room')
  assert.equal(warnings.length, 5)
  const [head, ...frames] = String(Reflect.get(warnings[0], 'detail')).split('\n')
  for (const line of [warnings[0].message, head, ...frames]) assertSafe(line)
  assert.ok(head.startsWith(`Error: ${ESCAPED}`))
  assert.match(frames[0], /^ {4}at fail /)
})

test('limits the lines about listeners and responses, whatever names a peer chooses', async (t) => {
  const { peer, own, lines } = await loggingPair(t)
  let calls = 0
  own.on('query', (query) => void query.respond('x'.repeat(2_000)).catch(() => calls++))
  own.on('query', fail)
  for (let count = 0; count < 50; count++) peer.query(`\x9b${count}`, FORGED, { nodes: ['own'], ...PATIENT })
  await eventually('all responses have failed', () => calls === 50)
  assert.equal(lines.length, 20)
  for (const line of lines) assertSafe(line)
})

test('the client escapes and limits its lines', async (t) => {
  const member = await tolerantMember(t, { nodeName: 'one' })
  const { lines, logger } = recorder()
  const client = await connect((await serveAgent(member, { address: '127.0.0.1:0' })).address, { logger })
  t.after(() => client.shutdown())
  let calls = 0
  client.on('query', fail)
  client.on('query', () => calls++)
  for (let count = 0; count < 30; count++) member.query('load', FORGED, PATIENT)
  await eventually('all queries have arrived', () => calls === 30)
  assert.equal(lines.length, 5)
  assert.equal(lines[0], `a listener of query failed: ${ESCAPED}`)
})

test('the Socket.IO adapter escapes the name of a member, and limits its lines', async (t) => {
  const { own, lines } = await loggingPair(t, FORGED)
  await createAdapter(own)
  for (let count = 0; count < 30; count++)
    own.emit('messages-lost', { type: 'messages-lost', source: FORGED })
  assert.equal(lines.length, 5)
  assert.equal(lines[0], `socket.io: messages from ${ESCAPED} may have been lost`)
})

test('errors about a payload escape and truncate what the peer sent', async (t) => {
  const { peer, own } = await loggingPair(t, FORGED)
  const isSafe = ({ message }: Error) => {
    assertSafe(message)
    return message.includes(ESCAPED)
  }
  const next = once(own, 'user-event')
  await peer.userEvent(FORGED, FORGED)
  const [event] = await next
  assert.throws(() => event.json(), isSafe)
  peer.subscribe('load', () => JSON.stringify({ [FORGED.repeat(10_000)]: 'much' }))
  const checked = typed(own, { topics: { load: { response: z.record(z.string(), z.number()) } } })
  await assert.rejects(checked.request(FORGED, 'load', undefined, PATIENT), isSafe)
})

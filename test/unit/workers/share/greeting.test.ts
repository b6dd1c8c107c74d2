/** A process and a faulty host process. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { emptyDelivery } from '../../../../src/cluster/events/event-queue.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import type { ToFacade } from '../../../../src/mail/mail.ts'
import { validateOptions } from '../../../../src/options/options.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { Greeting } from '../../../../workers/share/greeting.ts'
import type { HostConnection } from '../../../../workers/share/host-connection.ts'
import { CLOCKS_BYTES } from '../../../../workers/share/mail.ts'
import { crashMemoryOf } from '../../../../workers/share/member-state.ts'
import { countRecords } from '../../../../workers/share/validation/packed.ts'
import { placeholderOf } from '../../../../workers/share/waiting.ts'
import { helloOf, SELF } from '../../../support/actors/lone-host.ts'
import { framesOf } from '../../../support/fake-socket.ts'
import { folderOf } from '../../../support/local.ts'
import { onWindows } from '../../../support/platform.ts'

const skip = onWindows('Unix sockets')
const replica = { memory: crashMemoryOf(new Uint8Array(0)).buffer.slice(), overrides: {}, processes: 1 }
const BEGIN = { type: 'begin', self: SELF, replica }
const [RECORD] = placeholderOf(validateOptions({ nodeName: 'web' }, 'host'), SELF, { a: 'b' }).buffers

const mail = (content: object) => ({ type: 'mail', mail: content, clocks: new Uint8Array(CLOCKS_BYTES) })
const events = (changes: object) =>
  mail({ ...emptyDelivery(), buffers: [RECORD], runs: [0, 0, 1], ...changes })

/** Greets a host process that sends `first`, and answers each command with the next of `replies`. */
async function greet(t: TestContext, first: object[], replies: unknown[] = []) {
  const path = join(folderOf(t, 'share-'), 'host')
  const closed = deferred<void>()
  const server = createServer((socket) => {
    socket.once('close', () => closed.resolve())
    const frames = framesOf(socket, (message) => {
      if ('commandId' in message)
        frames.send({ type: 'reply', commandId: message.commandId, reply: replies.shift() })
    })
    for (const message of first) frames.send(message)
  }).listen(path)
  await once(server, 'listening')
  const seen: { malformed: number; mails: ToFacade[]; connection?: HostConnection } = {
    malformed: 0,
    mails: [],
  }
  const ignore = () => undefined
  const greeting = new Greeting(
    { pid: 1, socket: path },
    {
      ...{ wait: ignore, vacant: ignore, silent: ignore, prepare: ignore, dismiss: ignore, lost: ignore },
      hello: helloOf,
      attached: (connection) => Object.assign(seen, { connection }),
      receive: (one) => seen.mails.push(one),
      malformed: () => seen.malformed++,
    },
  )
  t.after(async () => {
    await seen.connection?.shutdown()
    server.close()
  })
  await greeting.result
  return { seen, closed: closed.promise }
}

test('a malformed message is counted, is not delivered, and ends the connection', { skip }, async (t) => {
  const member = {
    self: SELF,
    incarnation: 1,
    memberTime: 1,
    eventTime: 1,
    queryTime: 1,
    tags: {},
    overrides: {},
    seeds: [],
    processes: 0,
  }
  const beforeBegin = [
    { type: 'begin' },
    { ...BEGIN, replica: { ...replica, memory: new Uint8Array(2 ** 20) } },
    { ...BEGIN, replica: { ...replica, memory: replica.memory.slice().fill(255, CLOCKS_BYTES) } },
    { state: 'wait', reason: 5, self: SELF },
    { state: 'vacant', member: { ...member, tags: { a: 'x'.repeat(20_000) } } },
    { state: 'vacant', member: { ...member, keys: [[1]] } },
  ]
  const afterBegin = [
    BEGIN,
    { type: 'mail' },
    { type: 'replica', replica: { ...replica, processes: Number.POSITIVE_INFINITY } },
    { ...events({}), clocks: new Uint8Array(CLOCKS_BYTES).fill(255) },
    events({ buffers: [new Uint8Array(64)] }),
    events({ runs: [0, 0, 2 ** 40] }),
    events({ runs: [1, 0, 1] }),
    events({ runs: [0, 1, 1] }),
    events({ notices: [{ type: 'connection' }] }),
    mail({ type: 'mirror', seq: 1, through: 1, bytes: RECORD.slice().fill(255, 8, 12) }),
    mail({ type: 'log', actor: 'gossip', level: 'constructor', message: '' }),
  ]
  for (const [i, messages] of [
    ...beforeBegin.map((one) => [one]),
    ...afterBegin.map((one) => [BEGIN, events({}), one]),
  ].entries()) {
    const { seen, closed } = await greet(t, messages)
    await closed
    assert.equal(seen.malformed, 1, `case ${i}`)
    assert.equal(seen.mails.length, messages.length === 1 ? 0 : 1, `case ${i}`)
  }
})

test('a malformed reply, or arguments above the limit, reject only their call', { skip }, async (t) => {
  const error = { name: 'Error', code: '', message: '', details: {}, cause: {} }
  error.cause = { error }
  const bad = [
    undefined,
    { ok: true, value: 5, after: 0 },
    { ok: true, value: 'alive', after: -1 },
    { ok: false, error },
  ]
  const good = { ok: true, value: 'alive', after: 0 }
  const { seen } = await greet(t, [BEGIN], [...bad, good])
  const { connection } = seen
  assert.ok(connection)
  const probe = (name = 'a') => connection.ask({ type: 'probe', name })
  for (const _ of bad) await assert.rejects(probe(), { code: 'ERR_SHARE_FAILED' })
  await assert.rejects(probe('x'.repeat(2 ** 25)), { code: 'ERR_INVALID_ARGUMENT' })
  assert.deepEqual(await probe(), good)
  assert.equal(seen.malformed, bad.length)
})

test('a damaged member record is either refused or readable', () => {
  for (let at = 0; at < RECORD.length; at++)
    for (const value of [0, 1, 255]) {
      const damaged = RECORD.slice().fill(value, at, at + 1)
      if (countRecords(damaged) === undefined) continue
      const mirror = new Mirror()
      mirror.apply(damaged, 1)
      assert.ok(mirror.members().length <= 1)
    }
})

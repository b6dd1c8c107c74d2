/** A process and a faulty host process. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { deferred } from '../../../../src/util/deferred.ts'
import { Greeting } from '../../../../workers/share/greeting.ts'
import type { HostConnection } from '../../../../workers/share/host-connection.ts'
import { crashMemoryOf } from '../../../../workers/share/member-state.ts'
import { helloOf, OK, SELF } from '../../../support/actors/lone-host.ts'
import { framesOf } from '../../../support/fake-socket.ts'
import { folderOf } from '../../../support/local.ts'
import { onWindows } from '../../../support/platform.ts'

const skip = onWindows('Unix sockets')
const replica = { memory: crashMemoryOf(new Uint8Array(0)).buffer.slice(), overrides: {}, processes: 1 }
const BEGIN = { type: 'begin', self: SELF, replica }

/** Greets a host process that sends `first`, and answers each command with `OK`. */
async function greet(t: TestContext, first: object[]) {
  const path = join(folderOf(t, 'share-'), 'host')
  const closed = deferred<void>()
  const server = createServer((socket) => {
    socket.once('close', () => closed.resolve())
    const frames = framesOf(socket, (message) => {
      if ('commandId' in message) frames.send({ type: 'reply', commandId: message.commandId, reply: OK })
    })
    for (const message of first) frames.send(message)
  }).listen(path)
  await once(server, 'listening')
  const seen: { malformed: number; connection?: HostConnection } = { malformed: 0 }
  const ignore = () => undefined
  const greeting = new Greeting(
    { pid: 1, socket: path },
    {
      ...{ wait: ignore, vacant: ignore, silent: ignore, prepare: ignore, dismiss: ignore, lost: ignore },
      hello: helloOf,
      attached: (connection) => Object.assign(seen, { connection }),
      receive: ignore,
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

test('a message that is out of order is counted, and ends the connection', { skip }, async (t) => {
  for (const messages of [[{ type: 'beat' }], [BEGIN, BEGIN], [BEGIN, { state: 'welcome' }]]) {
    const { seen, closed } = await greet(t, messages)
    await closed
    assert.equal(seen.malformed, 1, JSON.stringify(messages.at(-1)))
  }
})

test('arguments above the limit of a frame reject only their call', { skip }, async (t) => {
  const { seen } = await greet(t, [BEGIN])
  const { connection } = seen
  assert.ok(connection)
  await assert.rejects(connection.ask({ type: 'probe', name: 'x'.repeat(2 ** 25) }), {
    code: 'ERR_INVALID_ARGUMENT',
  })
  assert.deepEqual(await connection.ask({ type: 'probe', name: 'a' }), OK)
})

/** The port for direct connections, when events come late or twice. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DirectConnection } from '../../../../src/links/connection/direct-connection.ts'
import { DirectPort } from '../../../../src/links/connection/direct-port.ts'
import type { Link } from '../../../../src/links/connection/link.ts'
import type { Wire } from '../../../../src/links/connection/wire.ts'
import type { LinkStreams } from '../../../../src/links/context.ts'
import { MAX_UNREAD_LINK_BYTES } from '../../../../src/mail/link-window.ts'
import type { StreamEvents } from '../../../../src/mail/transport.ts'
import { fake, surroundings } from '../surroundings.ts'

function listening() {
  const log: string[] = []
  let events = fake<StreamEvents>({})
  const streams = fake<LinkStreams>({
    listen: async () => ({ port: 1, close: () => log.push('unbound') }),
    dial: () => log.push('dialled'),
    destroy: () => log.push('destroyed'),
    write() {},
    async close() {},
  })
  const token = new Uint8Array(32)
  const { context, memory } = surroundings({
    randomKey: () => token,
    streams: async (given) => {
      events = given
      return streams
    },
  })
  const link: Link = fake<Link>({
    send: () => log.push('offered'),
    close: (reason) => log.push(reason),
    move() {},
    consume() {},
    addConnection: (wire) => new DirectConnection(link, wire, memory),
  })
  const port = new DirectPort(context)
  const dial = () => port.dial(link, '127.0.0.1', 1, token, () => log.push('failed'))
  return { log, link, port, dial, token, memory, events: () => events }
}

test('fails a dial once, and ignores what follows on its stream', async () => {
  const { port, link, dial, events, log, token } = listening()
  await port.offer(link)
  await dial()
  assert.deepEqual(port.isActive, true)
  events().closed(-1, 'reset')
  events().connected(-1)
  events().data(-1, token)
  events().closed(-1, 'reset')
  assert.deepEqual(log, ['offered', 'dialled', 'destroyed', 'failed'])
})

test('neither offers, dials nor accepts after its end', async () => {
  const { port, link, dial, events, log } = listening()
  const started = [port.offer(link), dial()]
  link.isClosed = true
  await Promise.all([...started, port.close(), port.close()])
  events().accepted(1, '127.0.0.1', 1)
  assert.deepEqual(log, ['unbound', 'destroyed'])
  assert.equal(port.isActive, false)
})

test('holds a bounded number of bytes that overtake the move, until it catches up', () => {
  const { link, log, memory } = listening()
  const direct = link.addConnection(fake<Wire>({}))
  direct.onData(new Uint8Array(MAX_UNREAD_LINK_BYTES))
  assert.deepEqual(log.length, 0)
  direct.onData(new Uint8Array(1))
  direct.isReading = true
  direct.catchUp()
  direct.catchUp()
  assert.deepEqual(log, ['too much has arrived during the move'])
  assert.equal(memory.bytes, 0)
})

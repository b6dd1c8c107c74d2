/** The sockets of direct connections with TLS, below the links. The test drives the ticks. */
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { DirectConnection } from '../../src/links/connection/direct-connection.ts'
import { DirectPort } from '../../src/links/connection/direct-port.ts'
import type { Link } from '../../src/links/connection/link.ts'
import { checkOptions } from '../../src/options/options.ts'
import { linkStreams } from '../../workers/main-thread/link-streams.ts'
import { eventually } from '../helpers/eventually.ts'
import { fake, surroundings } from '../unit/links/parts.ts'

const KEY = randomBytes(32)

function acceptor(t: TestContext) {
  const settings = checkOptions({ bind: '127.0.0.1:0' }, 'host')
  const { context, memory } = surroundings({
    randomKey: () => randomBytes(32),
    streams: (events) => linkStreams(settings, undefined, events),
  })
  const port = new DirectPort(context)
  t.after(() => port.close())
  const connections: DirectConnection[] = []
  /** Takes up the offer of a new link, until the handshake would start. */
  const identify = async (): Promise<Socket> => {
    let offer: { port: number; token: Uint8Array | string } = { port: 0, token: '' }
    const link: Link = fake<Link>({
      tlsKey: KEY,
      send: (_type, port = 0, _topic, token = '') => {
        offer = { port, token }
      },
      addConnection: (wire) => connections[connections.push(new DirectConnection(link, wire, memory)) - 1],
    })
    await port.offer(link)
    const socket = connect(offer.port, '127.0.0.1').on('error', () => undefined)
    t.after(() => socket.destroy())
    socket.write(createHash('sha256').update(offer.token).digest())
    await once(socket, 'data')
    return socket
  }
  return { port, identify, connections }
}

async function secure(socket: Socket): Promise<Socket> {
  const pskCallback = () => ({ psk: KEY, identity: 'folkmoot' })
  const secured = connectTls({ socket, pskCallback, checkServerIdentity: () => undefined })
  await once(secured, 'data')
  return secured.on('error', () => undefined)
}

test('waits 10 s for a handshake', async (t) => {
  const { port, identify, connections } = acceptor(t)
  const [slow, stalled] = [await identify(), await identify()]
  for (let tick = 0; tick < 20; tick++) port.tick()
  await secure(slow)
  assert.deepEqual([connections.length, port.isActive], [1, true])
  port.tick()
  await once(stalled, 'close')
  assert.equal(port.isActive, false)
})

test('keeps at most 256 unfinished handshakes, and closes the oldest', async (t) => {
  const { identify } = acceptor(t)
  const sockets: Socket[] = []
  while (sockets.length < 257) sockets.push(await identify())
  await eventually('the end of the oldest', () => sockets[0].destroyed)
  await secure(sockets[1])
})

test('takes no plaintext after the token', async (t) => {
  const { identify, connections } = acceptor(t)
  const socket = await identify()
  socket.write(Buffer.alloc(64, 'frames'))
  await once(socket, 'close')
  assert.equal(connections.length, 0)
})

test('sends all writes of the turn in which the link and the member close', async (t) => {
  const { port, identify, connections } = acceptor(t)
  const secured = await secure(await identify())
  let received = ''
  secured.on('data', (bytes) => {
    received += bytes
  })
  for (const text of ['message, ', 'credit, ', 'goodbye'])
    connections[0].wire.write([Buffer.from(text)], text.length)
  connections[0].close()
  await Promise.all([port.close(), once(secured, 'close')])
  assert.equal(received, 'message, credit, goodbye')
})

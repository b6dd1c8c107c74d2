/** UDP and TCP over loopback. */
import assert from 'node:assert/strict'
import dns from 'node:dns'
import { connect } from 'node:net'
import { test } from 'node:test'
import { TcpConnections } from '../../../../workers/network/tcp-connections.ts'
import { TcpPings } from '../../../../workers/network/tcp-pings.ts'
import { MAX_INBOUND_CONNECTIONS, TcpServer } from '../../../../workers/network/tcp-server.ts'
import { Udp } from '../../../../workers/network/udp.ts'
import { eventually } from '../../../support/eventually.ts'

const until = (holds: () => boolean, within = 20_000) =>
  eventually('what is waited for', holds, { within, every: 5 })

test('sends UDP packets without a look-up', async (t) => {
  const asked = t.mock.method(dns, 'lookup', () => {
    throw new Error('looked up')
  })
  const received: string[] = []
  const events = {
    packet: (bytes: Uint8Array, ip: string) => received.push(`${Buffer.from(bytes)} from ${ip}`),
    unsent: (_seqNo: number, error: Error) => received.push(String(error)),
  }
  const one = new Udp(events)
  const two = new Udp(events)
  await one.bind('127.0.0.1', 47_811)
  await two.bind('127.0.0.1', 47_812)
  t.after(() => Promise.all([one.close(), two.close()]))
  for (let i = 0; i < 50; i++) one.send(Buffer.from(`hello ${i}`), '127.0.0.1', 47_812, 0)
  await until(() => received.length === 50)
  assert.equal(received[0], 'hello 0 from 127.0.0.1')
  assert.equal(asked.mock.callCount(), 0)
})

test('reports the ping of a packet that the system refuses', async (t) => {
  const refused: number[] = []
  const udp = new Udp({ packet: () => undefined, unsent: (seqNo) => refused.push(seqNo) })
  await udp.bind('127.0.0.1', 0)
  t.after(() => udp.close())
  // No datagram can be so long.
  udp.send(new Uint8Array(70_000), '127.0.0.1', 9, 77)
  udp.send(new Uint8Array(70_000), '127.0.0.1', 9, 0)
  await until(() => refused.length === 2)
  assert.deepEqual(refused.sort(), [0, 77])
})

test('binds a port once, and again after close()', async () => {
  const events = { packet: () => undefined, unsent: () => undefined }
  const [one, two] = [new Udp(events), new Udp(events)]
  await one.bind('127.0.0.1', 47_813)
  await assert.rejects(two.bind('127.0.0.1', 47_813), { code: 'EADDRINUSE' })
  await one.close()
  await two.bind('127.0.0.1', 47_813)
  await two.close()
})

test('answers a peer that has ended its side', async (t) => {
  const received: string[] = []
  const tcp: TcpServer = new TcpServer({
    accepted: (stream) => received.push(`accepted ${stream}`),
    connected: () => undefined,
    data: (stream, bytes) => {
      received.push(String(bytes))
      // The peer has ended its side by then.
      setTimeout(() => {
        tcp.write(stream, Buffer.from('answer'))
        tcp.end(stream)
      }, 50)
    },
    closed: (stream, error) => received.push(`closed ${stream} ${error}`),
  })
  const port = await tcp.listen('127.0.0.1', 0)
  t.after(() => tcp.close())
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true })
  socket.end('question')
  let answer = ''
  for await (const bytes of socket) answer += bytes
  assert.equal(answer, 'answer')
  assert.deepEqual(received, ['accepted 1', 'question', 'closed 1 '])
})

test('closes a stream with the reason if the peer does not listen', async () => {
  const closed: string[] = []
  const tcp = new TcpServer({
    accepted: () => undefined,
    connected: () => undefined,
    data: () => undefined,
    closed: (stream, error) => closed.push(`${stream} ${error}`),
  })
  tcp.dial(-1, '127.0.0.1', 1)
  await until(() => closed.length === 1)
  assert.match(closed[0], /^-1 .*ECONNREFUSED/)
  await tcp.close()
})

test('closes connections beyond the limit at once', async (t) => {
  let accepted = 0
  const tcp = new TcpServer({
    accepted: () => {
      accepted += 1
    },
    connected: () => undefined,
    data: () => undefined,
    closed: () => undefined,
  })
  const port = await tcp.listen('127.0.0.1', 0)
  t.after(() => tcp.close())
  let dropped = 0
  for (let opened = 0; opened < MAX_INBOUND_CONNECTIONS + 60; opened += 1) {
    const socket = connect({ host: '127.0.0.1', port })
    t.after(() => socket.destroy())
    socket.on('error', () => undefined)
    socket.once('close', () => {
      dropped += 1
    })
    // Without reading, the socket does not notice the end of the other side.
    socket.resume()
    // A few at a time, since the system's queue for a listener holds only some hundred connections.
    if (opened % 50 === 49) await until(() => accepted + dropped > opened - 50)
  }
  await until(() => accepted === MAX_INBOUND_CONNECTIONS && dropped === 60)
  assert.deepEqual({ accepted, dropped }, { accepted: MAX_INBOUND_CONNECTIONS, dropped: 60 })
})

test('collects the answer to a ping over TCP until it is closed', async (t) => {
  const received: string[] = []
  const pings = new TcpPings(
    {
      data: (seqNo, bytes) => received.push(`${seqNo} ${Buffer.from(bytes)}`),
      failed: (seqNo) => received.push(`${seqNo} failed`),
    },
    (events) => new TcpConnections(events),
  )
  t.after(() => pings.closeAll())
  const tcp: TcpServer = new TcpServer({
    accepted: () => undefined,
    connected: () => undefined,
    data: (stream, bytes) => {
      tcp.write(stream, bytes)
      if (String(bytes) === 'bye') tcp.end(stream)
    },
    closed: () => undefined,
  })
  const port = await tcp.listen('127.0.0.1', 0)
  t.after(() => tcp.close())
  pings.dial(1, '127.0.0.1', port, Buffer.from('bye'))
  await until(() => received.length === 2)
  assert.deepEqual(received, ['1 bye', '1 failed'])
  pings.dial(2, '127.0.0.1', port, Buffer.from('stay'))
  await until(() => received.length === 3)
  pings.close(2)
  pings.dial(3, '127.0.0.1', 1, Buffer.from('nobody'))
  await until(() => received.length === 4)
  assert.deepEqual(received.slice(2), ['2 stay', '3 failed'])
})

test('leaves no sockets open after ten thousand pings over TCP', async (t) => {
  let ended = 0
  const pings = new TcpPings(
    {
      data: (seqNo) => {
        ended += 1
        pings.close(seqNo)
      },
      failed: () => {
        ended += 1
      },
    },
    (events) => new TcpConnections(events),
  )
  const tcp = new TcpServer({
    accepted: () => undefined,
    connected: () => undefined,
    data: (stream, bytes) => tcp.write(stream, bytes),
    closed: (stream) => tcp.destroy(stream),
  })
  const port = await tcp.listen('127.0.0.1', 0)
  t.after(() => tcp.close())
  const sockets = () => process.getActiveResourcesInfo().filter((one) => one === 'TCPSocketWrap').length
  for (let seqNo = 1; seqNo <= 10_000; ) {
    const wanted = ended + 80
    for (const last = seqNo + 99; seqNo <= last; seqNo++) {
      pings.dial(seqNo, '127.0.0.1', seqNo % 2 === 0 ? port : 1, Buffer.from('ping'))
      // A fifth are closed at once, as at the end of a probe.
      if (seqNo % 5 === 0) pings.close(seqNo)
    }
    await until(() => ended >= wanted)
  }
  assert.equal(ended, 8_000)
  await until(() => sockets() === 0)
  await pings.closeAll()
})

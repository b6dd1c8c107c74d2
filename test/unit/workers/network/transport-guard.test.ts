import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { PacketEvents, StreamEvents, Transport } from '../../../../src/mail/transport.ts'
import { guardTransport } from '../../../../workers/network/transport-guard.ts'

const NOTHING = async (): Promise<void> => undefined

/** A transport that does nothing. The test emits its events. */
function idleTransport() {
  const events: { packets?: PacketEvents; streams?: StreamEvents } = {}
  const calls: string[] = []
  const transport: Transport = {
    packets: (received) => {
      events.packets = received
      return { bind: NOTHING, send: () => undefined, close: NOTHING }
    },
    streams: (received) => {
      events.streams = received
      return {
        listen: async () => 1,
        dial: (stream) => calls.push(`dial ${stream}`),
        write: () => undefined,
        end: () => undefined,
        destroy: (stream) => calls.push(`destroy ${stream}`),
        close: NOTHING,
      }
    },
  }
  return { transport, events, calls }
}

test('delays events that a transport emits during send()', async () => {
  const received: string[] = []
  let isInside = false
  let echoes = 0
  const echo: Transport = {
    ...idleTransport().transport,
    packets: (events) => ({
      bind: NOTHING,
      send: (packet, ip, port) => events.packet(packet, ip, port),
      close: NOTHING,
    }),
  }
  const packets = guardTransport(echo, () => assert.fail('a complaint')).packets({
    packet: (bytes) => {
      assert.ok(!isInside, 'inside a call')
      received.push(String(bytes[0]))
      echoes += 1
      // An endless exchange, of which each answer must come in a later turn.
      send(bytes[0])
    },
    unsent: () => undefined,
  })
  const send = (byte: number): void => {
    isInside = true
    packets.send(Uint8Array.of(byte), '10.0.0.1', 1, 0)
    isInside = false
  }
  send(1)
  send(2)
  send(3)
  assert.deepEqual(received, [])
  await turn()
  await turn()
  assert.deepEqual(received.slice(0, 3), ['1', '2', '3'])
  assert.ok(echoes < 20, `${echoes}`)
  await packets.close()
  const { length } = received
  await turn()
  await turn()
  assert.equal(received.length, length, 'nothing is received once closed')
})

test('ignores events of streams that are not open', async () => {
  const { transport, events, calls } = idleTransport()
  const received: string[] = []
  const faults: string[] = []
  const streams = guardTransport(transport, (where) => faults.push(where)).streams({
    accepted: (stream) => received.push(`accepted ${stream}`),
    connected: (stream) => received.push(`connected ${stream}`),
    data: (stream) => received.push(`data ${stream}`),
    closed: (stream) => received.push(`closed ${stream}`),
  })
  streams.dial(-1, '10.0.0.1', 1)
  events.streams?.connected(-1)
  events.streams?.connected(-2)
  events.streams?.data(5, Uint8Array.of(1))
  events.streams?.accepted(5, '10.0.0.1', 9)
  events.streams?.accepted(5, '10.0.0.1', 9)
  events.streams?.accepted(0.5, '10.0.0.1', 9)
  events.streams?.data(5, Uint8Array.of(1))
  streams.destroy(5)
  events.streams?.data(5, Uint8Array.of(1))
  await streams.close()
  events.streams?.closed(-1, '')
  assert.deepEqual(received, ['connected -1', 'accepted 5', 'data 5'])
  assert.deepEqual(calls, ['dial -1', 'destroy 5'])
  assert.deepEqual(faults, ['accepted', 'accepted'])
})

test('limits the events that a transport emits during one call', async () => {
  let packets = 0
  const faults = new Set<string>()
  const flood: Transport = {
    ...idleTransport().transport,
    packets: (events) => ({
      bind: NOTHING,
      send: (packet, ip, port) => {
        for (let i = 0; i < 100_000; i++) events.packet(packet, ip, port)
      },
      close: NOTHING,
    }),
  }
  const flooded = guardTransport(flood, (where) => faults.add(where)).packets({
    packet: () => {
      packets += 1
    },
    unsent: () => undefined,
  })
  flooded.send(Uint8Array.of(1), '10.0.0.1', 1, 0)
  await turn()
  await turn()
  assert.equal(packets, 65_536)
  assert.deepEqual([...faults], ['packet'])
})

test('gives up a bind() or close() that never ends', async () => {
  const never = () => new Promise<never>(() => undefined)
  const faults: string[] = []
  const stuck: Transport = {
    ...idleTransport().transport,
    packets: () => ({ bind: never, send: () => undefined, close: never }),
  }
  const packets = guardTransport(stuck, (where) => faults.push(where), { bind: 2, close: 1 }).packets({
    packet: () => undefined,
    unsent: () => undefined,
  })
  await assert.rejects(packets.bind('10.0.0.1', 1), /bind took more than 2 ms/)
  await packets.close()
  assert.deepEqual(faults, ['close'])
})

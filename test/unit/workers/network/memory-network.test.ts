import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Streams } from '../../../../src/mail/transport.ts'
import { MemoryNetwork, type MemoryNetworkOptions } from '../../../../workers/network/memory-network.ts'
import { eventually } from '../../../support/eventually.ts'

interface Pair {
  near: Streams
  far: Streams
  received: string[]
}

/** A stream from 10.0.0.1 to 10.0.0.2, and the events at its far end. */
async function pair(options: MemoryNetworkOptions): Promise<Pair> {
  const network = new MemoryNetwork(options)
  const received: string[] = []
  const far = network.transport('10.0.0.2').streams({
    accepted: (stream, ip) => received.push(`accepted ${stream} from ${ip}`),
    connected: () => assert.fail('nothing was dialled here'),
    data: (_stream, bytes) => received.push(String(bytes[0])),
    closed: (_stream, error) => received.push(`closed ${error}`),
  })
  await far.listen('10.0.0.2', 1)
  const near = network.transport('10.0.0.1').streams({
    accepted: () => assert.fail('nobody dials us'),
    connected: () => received.push('connected'),
    data: () => undefined,
    closed: () => undefined,
  })
  near.dial(-1, '10.0.0.2', 1)
  // These bytes are written before the stream is connected, and must arrive all the same.
  for (let i = 0; i < 20; i++) near.write(-1, Uint8Array.of(i))
  return { near, far, received }
}

const until = (holds: () => boolean) => eventually('what is waited for', holds, { within: 20_000, every: 5 })

test('delivers the bytes of a stream in order despite loss and delays', async () => {
  let crossings = 0
  const fate = () => {
    crossings += 1
    return crossings % 7 === 1 ? 'lost' : (40 - crossings * 3) % 20
  }
  const { near, received } = await pair({ fate })
  near.end(-1)
  await until(() => received.at(-1) === 'closed ')
  const bytes = Array.from({ length: 20 }, (_, i) => String(i))
  assert.deepEqual(received, ['accepted 1 from 10.0.0.1', 'connected', ...bytes, 'closed '])
})

test('reports a destroyed stream to the other end once', async () => {
  const { near, received } = await pair({ fate: ({ carrier }) => (carrier === 'stream' ? 30 : 0) })
  await until(() => received.includes('0'))
  near.destroy(-1)
  await until(() => received.at(-1) === 'closed the connection was closed')
  const { length } = received
  await sleep(100)
  assert.equal(received.length, length)
  assert.ok(!received.includes('19'), received.join())
})

test('frees the address after close()', async () => {
  const { far, received } = await pair({ fate: ({ carrier }) => (carrier === 'stream' ? 50 : 0) })
  await until(() => received.includes('connected'))
  await far.close()
  await sleep(150)
  assert.deepEqual(received, ['accepted 1 from 10.0.0.1', 'connected'])
  await far.listen('10.0.0.2', 1)
})

test('holds 1,024 packets, and refuses one that is too long for a datagram', async () => {
  const network = new MemoryNetwork()
  let packets = 0
  const unsent: number[] = []
  const events = {
    packet: () => {
      packets += 1
    },
    unsent: (seqNo: number) => unsent.push(seqNo),
  }
  const one = network.transport('10.0.0.1').packets(events)
  const two = network.transport('10.0.0.2').packets(events)
  await Promise.all([one.bind('10.0.0.1', 1), two.bind('0.0.0.0', 1)])
  for (let i = 0; i < 5_000; i++) one.send(Uint8Array.of(1), '10.0.0.2', 1, 0)
  one.send(new Uint8Array(65_508), '10.0.0.2', 1, 9)
  one.send(Uint8Array.of(1), '10.0.0.3', 1, 10)
  await until(() => packets > 0 && unsent.length > 0)
  await sleep(20)
  assert.deepEqual({ packets, unsent }, { packets: 1_024, unsent: [9] })
})

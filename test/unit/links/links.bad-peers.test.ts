/** Peers that are not admitted, stall, do not read, or send malformed bytes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FrameReader } from '../../../src/links/frames/frame-reader.ts'
import { encodeFragmentHeader, encodeFrame, FRAME, type Frame } from '../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../src/links/memory-budget.ts'
import { addMessage } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { alive } from '../../support/actors/gossip-alone.ts'
import { LinkWorld } from '../../support/link-world.ts'
import { SEED, scaled } from '../../support/scale.ts'
import { utf8 } from '../../support/text.ts'
import { dial, HELLO, MiB, NEW_KEY, never, numbers, pair, WITH_KEY } from './scene.ts'

function header(type: number, length: number): Buffer {
  const bytes = encodeFragmentHeader(length)
  bytes[0] = type
  return bytes
}

test('accepts no link from an address outside of cidrsAllowed', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b', { cidrsAllowed: ['127.0.0.1/32'] })]
  assert.equal((await dial(a.host, '127.0.0.2')).isClosed, true)
  assert.equal(b.host.counter('drop.link-network'), 1)
  assert.deepEqual(b.links.describe(), [])
})

test('accepts links only from members that admit has let in, and waits for one that is just joining', async () => {
  const world = new LinkWorld()
  const b = world.add('b', { admit: { namePrefixes: ['b', 'web'] } })
  b.record('news')
  const names = ['web', 'stranger']
  for (const name of names) void world.add(name).publish('news', name, 'b')
  await world.run(500)
  assert.deepEqual(b.log, [])
  for (const name of names) {
    const message = alive({ name, incarnation: 1 })
    const batch = new ByteBuffer()
    addMessage(batch, message, 0, message.length)
    b.host.tell({ type: 'messages', lane: 'others', weight: 1, bytes: batch.take() })
  }
  await world.run(10_000)
  assert.deepEqual(b.log, ['web'])
})

test('opens no link with another key or label', async () => {
  for (const options of [{ encryptionKeys: [NEW_KEY] }, { ...WITH_KEY, label: 'other' }, {}]) {
    const { world, result } = await pair(WITH_KEY)
    assert.equal(await result(world.add('c', options).request('b', 'echo')), 'unreachable')
  }
})

test('closes an encrypted link at a changed bit, and delivers nothing of a replayed one', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
  const recorded: Uint8Array[] = []
  world.tamper = (bytes, from) => {
    if (from === world.connections[0]) recorded.push(bytes)
    return bytes
  }
  b.record('news')
  void a.publish('news', 'once')
  await world.run(1_000)
  const replay = world.connect(b.host, { data: () => undefined, closed: () => undefined })
  for (const bytes of recorded) {
    replay?.write(bytes)
    await world.run(10)
  }
  assert.deepEqual(b.log, ['once'])
  assert.equal(replay?.isClosed, true)
  world.tamper = (bytes, from) => (from === world.connections[0] ? bytes.with(20, bytes[20] ^ 1) : bytes)
  void a.publish('news', 'changed')
  await world.run(1_000)
  assert.deepEqual(b.log, ['once', 'lost'])
})

test('bounds stalled handshakes for each member, for the process and in time', async () => {
  const { world, b, result } = await pair()
  const connecting = () => b.links.describe().filter(({ state }) => state === 'connecting').length
  for (const name of numbers(9)) {
    const { host } = world.addUnlisted(name)
    for (let i = 0; i < 260; i++) await dial(host)
    assert.equal(connecting(), Math.min(2_048, 256 * (Number(name) + 1)))
  }
  assert.equal(await result(world.add('c').request('b', 'echo', 'ok')), 'ok')
  await world.run(31_000)
  assert.equal(connecting(), 0)
  assert.equal(world.openConnections.length, 2)
})

test('sends no topic before the peer has proved that it has the key', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
  for (const topic of numbers(5_000)) b.record(topic)
  const recorded: Uint8Array[] = []
  world.tamper = (bytes, from) => {
    if (from === world.connections[0]) recorded.push(bytes)
    return bytes
  }
  void a.publish('1', 'once')
  await world.run(1_000)
  let received = 0
  const replay = world.connect(b.host, {
    data: ({ length }) => (received += length),
    closed: () => undefined,
  })
  // The opener and the handshake message
  for (const bytes of recorded.slice(0, 2)) {
    replay?.write(bytes)
    await world.run(10)
  }
  assert.equal(replay?.isClosed, false)
  assert.ok(received > 50)
  assert.ok(received < 200)
  assert.equal(b.stats['links.queued.bytes'], 0)
  const from = world.now
  await world.outcome(b.record('new').ready)
  assert.ok(world.now - from < 10)
})

for (const [name, greeting] of [
  ['refuses', Uint8Array.of(0x52, 0, 1, 0, 0, 0, 7)],
  ['accepts', Uint8Array.of(0x4c, 0, 1, 0, 0, 0, 7)],
] as const) {
  test(`loses nothing after a wrong greeting that ${name}`, async () => {
    const world = new LinkWorld()
    const [a, b] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
    b.record('news')
    world.tamper = (bytes, from) =>
      from === world.connections[0].other && bytes[0] === 0x4c ? greeting : bytes
    for (const text of numbers(50)) {
      void a.publish('news', text)
      await world.run(100)
    }
    assert.deepEqual(b.log, numbers(50))
  })
}

test('dials a member again after all processes of a wrong greeting have turned out to be gone', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.record('news')
  world.tamper = (bytes, from) => {
    const isGreeting = world.connections.some(({ other }) => other === from) && world.now < 3_000
    return isGreeting ? Uint8Array.of(0x52, 0, 1, 0, 0, 0, world.connections.length === 1 ? 7 : 8) : bytes
  }
  void a.publish('news', 'first')
  await world.run(15_000)
  void a.publish('news', 'second')
  await world.run(1_000)
  assert.ok(['first,second', 'lost,second'].includes(b.log.join()), b.log.join())
})

test('frees the memory of a large payload whose fragments do not come, and reports it if they do', async () => {
  const { world, a, b } = await pair()
  b.record('news')
  const end = await dial(a.host)
  const fragment = encodeFrame(FRAME.fragment, 0, '', new Uint8Array(65_536))
  end.write(HELLO)
  end.write(encodeFrame(FRAME.message, 0, 'news', new Uint8Array(2 * 65_536)).subarray(0, 14))
  await world.run(29_000)
  assert.equal(b.stats['links.held.bytes'], 2 * 65_536)
  await world.run(2_000)
  assert.equal(b.stats['links.held.bytes'], 0)
  end.write(Buffer.concat([fragment, fragment, encodeFrame(FRAME.message, 0, 'news', 'next')]))
  await world.run(10)
  assert.deepEqual(b.log, ['lost', 'next'])
  assert.equal(end.isClosed, false)
})

test('encrypts the links of members whose names do not survive UTF-8', async () => {
  for (const name of ['\ufeffa', 'a\ud800']) {
    const { world, result } = await pair(WITH_KEY)
    assert.equal(await result(world.add(name, WITH_KEY).request('b', 'echo', 'ok')), 'ok')
  }
})

test('gives up a dial that gets no handshake', async () => {
  const { world, a, result } = await pair()
  world.add('blocked').block()
  assert.equal(await result(a.request('blocked', 'echo', '', { timeout: 60_000 })), 'unreachable')
  assert.ok(world.now < 31_000)
})

test('bounds the responses for a peer that never reads', async () => {
  const { world, a, b, result } = await pair()
  const large = new Uint8Array(MiB)
  b.subscribe('now', () => large)
  b.subscribe('later', () => world.sleep(10).then(() => large))
  const end = await dial(a.host)
  end.write(HELLO)
  for (const [topic, limit] of [
    ['now', 6 * MiB],
    ['later', 66 * MiB],
  ] as const) {
    end.write(Buffer.concat(numbers(200).map((id) => encodeFrame(FRAME.request, Number(id), topic))))
    await world.run(100)
    assert.ok(b.stats['links.queued.bytes'] < limit, topic)
  }
  assert.equal(await result(a.request('b', 'now', '').then(() => a.request('b', 'echo', 'ok'))), 'ok')
  end.destroy()
  await world.run(100)
  assert.equal(b.stats['links.queued.bytes'], 0)
  assert.equal(b.stats['links.held.bytes'], 0)
})

test('closes a link that exceeds its window while the main thread is blocked', async () => {
  const { world, a, b } = await pair()
  const end = await dial(a.host)
  b.block()
  end.write(new Uint8Array(19 * MiB))
  await world.run(10)
  assert.equal(end.isClosed, true)
  assert.equal(b.host.counter('drop.link-unread'), 1)
})

test('drops and reports the messages of a peer that ignores the throttle', async () => {
  const { world, a, b } = await pair()
  b.subscribe('hang', never)
  const end = await dial(a.host)
  end.write(HELLO)
  const batch = Buffer.concat(Array(32).fill(encodeFrame(FRAME.message, 0, 'hang', new Uint8Array(65_536))))
  for (let i = 0; i < 70; i++) {
    end.write(batch)
    await world.run(2)
  }
  assert.ok(b.stats['links.held.bytes'] > 127 * MiB && b.stats['links.held.bytes'] < 129 * MiB)
})

const VIOLATIONS = {
  'a payload above 16 MiB': [header(FRAME.message, 16 * MiB + 1)],
  'two large payloads': [header(FRAME.message, MiB), header(FRAME.message, MiB)],
  'a fragment without a payload': [encodeFragmentHeader(1)],
  'a fragment above 64 KiB': [header(FRAME.message, MiB), encodeFragmentHeader(65_537)],
  'a fragment beyond its payload': [
    header(FRAME.message, 65_537),
    encodeFrame(FRAME.fragment, 0, '', 'xx'),
    encodeFragmentHeader(65_536),
  ],
  'a confirmation of an unknown version': [encodeFrame(FRAME.confirm, 1_000)],
  'credit for unsent frames': [encodeFrame(FRAME.credit, MiB)],
}

for (const [name, frames] of Object.entries(VIOLATIONS)) {
  test(`closes a link for ${name}`, async () => {
    const { world, a, b } = await pair()
    const end = await dial(a.host)
    end.write(Buffer.concat([HELLO, ...frames]))
    await world.run(10)
    assert.equal(end.isClosed, true)
    assert.equal(b.stats['links.held.bytes'], 0)
    assert.equal(b.stats['links.violations'], 1)
  })
}

/** Frames of all types, of which some bytes are overwritten. */
function fuzzed(random: SeededRandom): Uint8Array {
  const frames = Array.from({ length: 1 + random.below(12) }, () => {
    const payload = new Uint8Array(random.below(4) === 0 ? random.below(3_000) : random.below(9))
    if (random.below(12) === 0) return header(random.below(32), 65_537 + random.below(100))
    return encodeFrame(
      random.below(32),
      random.below(4),
      ['', 'echo', 'hang', 'threw'][random.below(4)],
      payload,
    )
  })
  const bytes = Buffer.concat(frames)
  for (let flips = random.below(3); flips > 0; flips--)
    bytes[random.below(Math.min(bytes.length, 60))] = random.below(256)
  return bytes
}

test('reads the same frames from fuzzed bytes in any chunks', () => {
  const random = new SeededRandom(SEED)
  let frames = 0
  const read = (bytes: Uint8Array, chunkBytes: () => number) => {
    const seen: (Frame | string)[] = []
    const memory = new MemoryBudget()
    const close = (reason: string) => {
      seen.push(reason)
      reader.stop()
    }
    const note = ({ text, ...frame }: Frame) =>
      seen.push({
        ...frame,
        text: undefined,
        textBytes: 0,
        reads: undefined,
        payload: text === undefined ? frame.payload : utf8(text),
      })
    const reader: FrameReader = new FrameReader(
      { onFrame: note, onSkipped: note, hasRoomFor: (bytes) => bytes % 2 === 0, onViolation: close },
      memory,
    )
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = at + chunkBytes()
      reader.read(bytes.subarray(at, end))
    }
    assert.ok(memory.held.bytes <= 16 * MiB)
    reader.stop()
    assert.equal(memory.held.bytes, 0)
    frames += seen.length
    return [seen, reader.cost]
  }
  for (let i = 0; i < scaled(2_000); i++) {
    const bytes = fuzzed(random)
    assert.deepEqual(
      read(bytes, () => 1 + random.below(1 << random.below(10))),
      read(bytes, () => bytes.length),
      `input ${i}`,
    )
  }
  assert.ok(frames > 5_000)
})

test('survives fuzzed frames at both ends of a link, and frees their memory', async () => {
  const { world, a, b, result } = await pair()
  const random = new SeededRandom(SEED)
  b.subscribe('hang', () => world.sleep(50))
  for (let i = 0; i < scaled(500); i++) {
    await result(a.request('b', 'echo'))
    a.request('b', 'hang', '', { timeout: 100 }).catch(() => undefined)
    void a.publish('hang')
    await world.run(2)
    for (const end of world.openConnections) (i % 2 === 0 ? end : end.other).write(fuzzed(random))
    await world.run(5)
    for (const end of world.openConnections) end.reset()
  }
  await world.run(10_000)
  assert.equal(await result(a.request('b', 'echo', 'ok')), 'ok')
  await world.run(10)
  for (const { stats } of [a, b]) {
    assert.equal(stats['links.queued.bytes'], 0)
    assert.equal(stats['links.held.bytes'], 0)
  }
})

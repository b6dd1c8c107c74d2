/** The shortcuts of a busy link change no result. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Message } from '../../../../src/links/types.ts'
import { BORROWS_PAYLOADS } from '../../../../src/mail/payload.ts'
import { LinkWorld } from '../../../support/link-world.ts'
import { numbers, resultOf } from '../scene.ts'

/** Both members have a direct link to the other. `writes` lists the bytes from then on. */
async function scene() {
  const world = new LinkWorld()
  world.busyMessages = () => 8
  const [a, b] = [world.add('a'), world.add('b')]
  for (const one of [a, b]) one.subscribe('echo', async (message) => message.text())
  const ask = async (topic: string, text = 'x') => resultOf(await world.outcome(a.request('b', topic, text)))
  for (let i = 0; i < 30; i++)
    await world.outcome(Promise.all([a.request('b', 'echo'), b.request('a', 'echo')]))
  await world.run(1)
  const writes: Uint8Array[] = []
  world.tamper = (bytes) => writes[writes.push(bytes) - 1]
  return { world, a, b, ask, writes }
}

test('needs a further turn of the event loop for few lone requests', async (t: TestContext) => {
  const { a, b, ask, writes } = await scene()
  const turns = [a, b].map((one) => t.mock.method(one, 'defer'))
  for (const text of numbers(20)) assert.equal(await ask('echo', text), text)
  assert.equal(turns[0].mock.callCount(), 0)
  assert.ok(turns[1].mock.callCount() <= 4, 'one turn for each time slice of 10 ms')
  assert.equal(writes.length, 40)
  assert.ok(!writes.some((bytes) => bytes.at(-10) === FRAME.credit))
})

test('writes the requests of one task together, and a long burst in batches', async () => {
  const { world, a, writes } = await scene()
  for (const [count, expectedWrites] of [
    [10, 1],
    [63, 4],
    [1_000, 17],
  ]) {
    writes.length = 0
    const replies = Promise.all(numbers(count).map((text) => a.request('b', 'echo', text).then(resultOf)))
    await world.run(0.5)
    assert.equal(writes.length, expectedWrites)
    assert.deepEqual(await world.outcome(replies), numbers(count))
  }
})

test('writes a response after the message that its handler has published', async () => {
  const { world, a, b, ask } = await scene()
  await world.outcome(a.record('news').ready)
  b.subscribe('save', () => void b.publish('news', 'saved'))
  await world.run(10)
  await ask('save')
  assert.deepEqual(a.log, ['saved'])
})

test('confirms a message with the next response, so that a later break reports no loss', async () => {
  const { world, a, b, ask } = await scene()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'last')
  await ask('echo')
  for (const end of world.openConnections) end.reset()
  await world.run(10_000)
  assert.deepEqual(b.log, ['last'])
})

test('keeps joined writes intact while they wait in a socket', async () => {
  const { world, a, b } = await scene()
  await world.outcome(Promise.all([a, b].map((one) => one.record('news').ready)))
  await world.run(10)
  for (const end of world.openConnections) end.isBackedUp = true
  for (let i = 0; i < 6; i++) {
    void a.publish('news', `a${i}`, 'b')
    void b.publish('news', `b${i}`, 'a')
    if (i % 2 === 1) await world.run(1)
  }
  await world.run(200)
  assert.equal(a.log.join(), 'b0,b1,b2,b3,b4,b5')
  assert.equal(b.log.join(), 'a0,a1,a2,a3,a4,a5')
})

test('passes text on in the form that handlers read, with the same content', async () => {
  const { world, a, b } = await scene()
  let read = (message: Message) => Buffer.from(message.payload).toString()
  let strings = 0
  b.subscribe('news', (message) => {
    if (Object.getOwnPropertyDescriptor(message, 'payload')?.get) strings += 1
    b.log.push(read(message))
  })
  const texts = numbers(512).map((number) => `${number} é`)
  const stringsOfRound = async () => {
    strings = 0
    for (const text of texts) void a.publish('news', text, 'b')
    await world.run(10)
    assert.deepEqual(b.log.splice(0), texts)
    return strings
  }
  assert.equal(await stringsOfRound(), 8)
  read = (message) => message.text()
  assert.equal(await stringsOfRound(), 512)
})

test('lends a payload only to a sole subscription that asks for it, and never from a backlog', async () => {
  const { world, a, b } = await scene()
  const note = ({ payload }: Message) => {
    b.log.push(`${Buffer.from(payload)} ${payload.buffer.byteLength === payload.length ? 'own' : 'lent'}`)
    b.work(11)
  }
  const send = async (...texts: string[]) => {
    for (const text of texts) void a.publish('news', text, 'b')
    await world.run(100)
    return b.log.splice(0)
  }
  b.subscribe('news', note, { [BORROWS_PAYLOADS]: true } as object)
  assert.deepEqual(await send('first', 'queued'), ['first lent', 'queued own'])
  b.subscribe('news', note)
  assert.deepEqual(await send('both'), ['both own', 'both own'])
})

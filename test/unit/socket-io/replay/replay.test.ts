/** Two replays on simulated members. The test carries their published messages. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from '../../../../src/simulator/process/index.ts'
import { decode, encode } from '../../../../src/socket-io/codec.ts'
import { type Operation, TYPE } from '../../../../src/socket-io/protocol.ts'
import { Replay } from '../../../../src/socket-io/replay/replay.ts'
import { operation, peer } from './scene.ts'

const BROADCAST = operation(TYPE.broadcast, [])

async function scene(t: TestContext) {
  const log: string[] = []
  const logger = { debug() {}, info() {}, warn: (line: string) => log.push(line), error() {} }
  const sim = await simulate({ nodes: 2, options: { logger } })
  t.after(() => sim.end())
  const [sender, server] = sim.nodes.map(({ cluster, name }) => {
    const replay = new Replay({
      cluster,
      topic: 'io',
      servers: {
        list: async () => ({ servers: [], unreachable: new Set(sim.nodes.map((node) => node.name)) }),
        mayReceive: (to) => to !== 'outsider',
      },
      greet: (topic, _, to) => log.push(`greets ${to ?? 'all'} on ${topic}`),
      run: (_, { text }, time) => log.push(time === undefined ? text : `fetched ${text}`),
      connections: () => [{ close: () => log.push('reconnects') }],
      onListenerError: assert.ifError,
    })
    return { replay, cluster, self: peer(name, cluster.processId) }
  })
  const number = (text: string, numbered: Operation = BROADCAST) =>
    decode(sender.replay.number(numbered, (count) => encode(sender.self.id, { ...numbered, count }, text)))
  const send = (text: string) =>
    sim.settled(Promise.resolve(server.replay.receive(sender.self, number(text))))
  return { sim, log, sender, server, number, send }
}

test('numbers operations only while they can be fetched, and continues after a close', async (t) => {
  const { sender, number } = await scene(t)
  const counts = [number('a').message.count]
  sender.replay.startSending()
  counts.push(number('b').message.count, number('c', operation(TYPE.fetch, [])).message.count)
  assert.deepEqual([sender.replay.countFor('n2'), sender.replay.countFor('outsider')], [1, undefined])
  sender.replay.stopSending()
  counts.push(number('d').message.count)
  sender.replay.startSending()
  assert.deepEqual([...counts, number('e').message.count], [null, 1, 1, null, 2])
})

test('shows a count above 0, and as an emitter also when a server asks', async (t) => {
  const { sim, log, sender, server, number } = await scene(t)
  const ask = async () => {
    await sim.settled(server.cluster.subscribers('io/missed'))
    await sim.settled(server.cluster.publish('io/missed', ''))
    await sim.advance('1s')
  }
  sender.replay.startSending()
  sender.replay.showCount()
  number('one')
  sender.replay.showCount()
  await ask()
  sender.replay.startServing()
  await ask()
  assert.deepEqual(log, ['greets all on io', `greets ${server.self.name} on io`])
})

test('fetches what a server has missed, and makes its clients reconnect if the sender has closed', async (t) => {
  const { log, sender, server, number, send } = await scene(t)
  sender.replay.startSending()
  server.replay.startServing()
  await server.replay.acceptClientsAfter(Promise.resolve())
  await send('one')
  number('two')
  await send('three')
  assert.deepEqual(log.splice(0), ['one', 'fetched two', 'three'])
  number('four')
  const last = number('five')
  sender.replay.stopSending()
  void server.replay.receive(sender.self, last)
  await send('six')
  const warning = `the clients must reconnect to socket.io: messages from ${sender.self.name} were lost`
  assert.deepEqual(log, [warning, 'reconnects', 'five', 'six'])
})

test('releases its held messages at a close, and runs nothing that it has fetched', async (t) => {
  const { sim, log, sender, server, number } = await scene(t)
  sender.replay.startSending()
  server.replay.startServing()
  await server.replay.acceptClientsAfter(Promise.resolve())
  server.replay.receive(sender.self, number('one'))
  number('two')
  await sim.advance('5s')
  const held = server.replay.receive(sender.self, number('three'))
  await sim.advance(500)
  server.replay.stopServing()
  await sim.settled(Promise.resolve(held))
  assert.deepEqual(log, ['one', 'three'])
})

test('asks for counts only where a resync says', async (t) => {
  const { sim, sender, server } = await scene(t)
  let requests = 0
  sender.cluster.subscribe('io/counts', () => ++requests)
  server.replay.startServing()
  await sim.advance('5s')
  requests = 0
  for (const name of ['another', sender.self.name]) {
    server.cluster.emit('resync', { type: 'resync', causes: ['member-join'], members: [name] })
    await sim.advance('1s')
  }
  assert.equal(requests, 1)
})

test('leaves no subscription and no listener', async (t) => {
  const { sim, server } = await scene(t)
  const held = async () => {
    const lists = await sim.settled(
      Promise.all(['io/missed', 'io/counts'].map((topic) => server.cluster.subscribers(topic))),
    )
    return [...lists.map(({ length }) => length), server.cluster.listenerCount('resync')]
  }
  server.replay.startSending()
  server.replay.startServing()
  assert.deepEqual(await held(), [1, 1, 1])
  server.replay.stopServing()
  server.replay.stopSending()
  assert.deepEqual(await held(), [0, 0, 0])
})

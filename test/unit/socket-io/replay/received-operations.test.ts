import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Decoded, encode } from '../../../../src/socket-io/codec.ts'
import { type Peer, processKey, TYPE } from '../../../../src/socket-io/protocol.ts'
import { ReceivedOperations } from '../../../../src/socket-io/replay/received-operations.ts'
import { SentOperations } from '../../../../src/socket-io/replay/sent-operations.ts'
import { broadcast, clusterOf, failure, peer, virtualTime } from './scene.ts'

const [WEB, SIBLING, OTHER] = [peer('web', 1), peer('web', 2), peer('other', 1)]

async function scene(t: TestContext) {
  const sim = await virtualTime(t)
  const [ran, lost, closed] = [[] as string[], [] as Peer[], new AbortController()]
  const sent = new Map([WEB, SIBLING, OTHER].map((one) => [processKey(one), new SentOperations()]))
  const network: { instead?: () => unknown } = {}
  const { cluster, statuses } = clusterOf(async (target, _, request) => {
    await new Promise((resolve) => setTimeout(resolve, 10))
    return (
      network.instead?.() ?? sent.get(processKey(target))?.respond(request, performance.now(), Date.now())
    )
  })
  const received = new ReceivedOperations({
    cluster,
    signal: closed.signal,
    missedTopic: 'missed',
    merge: {
      add: async (fetched) => void ran.push(...fetched.map(({ decoded }) => `fetched ${decoded.text}`)),
    },
    run: (_, { text }) => ran.push(text),
    onLost: (from) => lost.push(from),
  })
  /** Numbers a broadcast, which does not arrive by itself. */
  const keep = (from: Peer, text: string): Decoded => {
    const own = sent.get(processKey(from)) ?? assert.fail()
    const decoded = broadcast(text, own.count + 1)
    own.add(encode(from.id, decoded.message, text), performance.now())
    return decoded
  }
  const send = (from: Peer, text: string) => received.receive(from, keep(from, text))
  return { sim, received, ran, lost, closed, network, statuses, keep, send }
}

test('holds the messages of a sender behind a jump, but not those of another process or member', async (t) => {
  const { sim, received, ran, lost, keep, send } = await scene(t)
  received.start()
  for (const from of [WEB, SIBLING, OTHER]) send(from, 'first')
  keep(WEB, '둘')
  const held = [send(WEB, 'three'), received.receive(WEB, broadcast('without a count')), send(WEB, 'four')]
  send(SIBLING, 'sibling')
  send(OTHER, 'other')
  await sim.settled(Promise.all(held))
  assert.deepEqual(ran.slice(3), ['sibling', 'other', 'fetched 둘', 'three', 'without a count', 'four'])
  assert.deepEqual(lost, [])
})

test('fetches from each of two processes of one member its own operations', async (t) => {
  const { sim, received, ran, keep, send } = await scene(t)
  received.start()
  await sim.advance('1s')
  for (const from of [WEB, SIBLING]) keep(from, `of ${from.process}`)
  await sim.settled(Promise.all([send(SIBLING, 'then 2'), send(WEB, 'then 1')]))
  assert.deepEqual(ran.toSorted(), ['fetched of 1', 'fetched of 2', 'then 1', 'then 2'])
})

test('finds a jump in a greeting, and does not run a fetched operation again', async (t) => {
  const { sim, received, ran, keep, send } = await scene(t)
  received.start()
  send(WEB, 'one')
  const late = keep(WEB, 'two')
  const greeting = { message: { type: TYPE.helloResponse, count: 2 }, text: 'greeting' }
  await sim.settled(Promise.resolve(received.receive(WEB, greeting)))
  received.receive(WEB, late)
  assert.deepEqual(ran, ['one', 'fetched two', 'greeting'])
})

test('fetches operations of any age, but none from before its start', async (t) => {
  const { sim, received, ran, lost, keep, send } = await scene(t)
  for (const from of [WEB, OTHER]) keep(from, 'before')
  send(OTHER, 'during the start')
  await sim.advance('1s')
  received.start()
  await sim.advance('1s')
  keep(WEB, 'since')
  await sim.advance('10m')
  await sim.settled(Promise.resolve(send(WEB, 'now')))
  assert.deepEqual([ran, lost], [['during the start', 'fetched since', 'now'], []])
})

for (const [name, instead] of Object.entries({
  'no response': () => Promise.reject(failure('unreachable')),
  'an empty response': () => Buffer.alloc(0),
  'a cut response': () => Buffer.alloc(5),
}))
  test(`reports a loss once after ${name}, and continues`, async (t) => {
    const { sim, received, ran, lost, network, keep, send } = await scene(t)
    received.start()
    send(SIBLING, 'one')
    keep(SIBLING, 'two')
    network.instead = instead
    await sim.settled(Promise.resolve(send(SIBLING, 'three')))
    send(SIBLING, 'four')
    assert.deepEqual([ran, lost], [['one', 'three', 'four'], [SIBLING]])
  })

test('reports no loss of a closed sender that it has never met, and none after its own close', async (t) => {
  const { sim, received, lost, closed, network, statuses, keep, send } = await scene(t)
  received.start()
  const jump = (from: Peer) => {
    keep(from, 'missed')
    return sim.settled(Promise.resolve(send(from, 'last')))
  }
  network.instead = () => Promise.reject(failure('no-subscriber'))
  await jump(WEB)
  network.instead = () => Promise.reject(failure('not-alive'))
  statuses.set('other', 'left')
  await jump(OTHER)
  closed.abort()
  await jump(WEB)
  assert.deepEqual(lost, [])
})

test('records when it has met a sender, and when it has last heard from it', async (t) => {
  const { sim, received, send } = await scene(t)
  const metAt = performance.now()
  send(WEB, 'one')
  await sim.advance('5s')
  send(WEB, 'two')
  const sender = received.senders.get(processKey(WEB))
  assert.deepEqual([sender?.metAt, sender?.heardAt, sender?.count], [metAt, metAt + 5_000, 2])
})

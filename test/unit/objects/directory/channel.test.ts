import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RequestFailed } from '../../../../src/errors/links.ts'
import { Channel, type ChannelHooks } from '../../../../src/objects/directory/channel.ts'
import { KindChannel, type Outcome } from '../../../../src/objects/directory/kind-channel.ts'
import { idOf, processOf } from '../../../../src/objects/directory/view.ts'
import { BUNDLES_TOPIC } from '../../../../src/objects/protocol.ts'

type Handler = Parameters<ChannelHooks['subscribe']>[1]

const [A, B, C] = ['1 a', '2 b', '3 c']

/** Processes whose requests take one turn. */
class Network {
  /** The receiver and the topic of each. */
  readonly requests: string[] = []
  /** The receiver, the kind and the first key of each message that has arrived. */
  readonly received: string[] = []
  lostResponses = 0
  readonly handlers = new Map<string, Handler>()
  readonly #channels = new Map<string, Channel>()

  hold(id: string, topic: string, takes = true) {
    const channel = this.#channels.get(id) ?? new Channel(this.#hooksOf(id), id)
    this.#channels.set(id, channel)
    const view = new Set([A, B, C])
    const kind = new KindChannel(channel, topic, {
      isHolder: (other) => view.has(other),
      isSilent: () => false,
      sleep: () => nextTurn(),
      receive: (_, message) => {
        if (message.type === 'drop') this.received.push(`${id} ${topic} ${message.keys[0]}`)
        return takes
      },
    })
    const send = (to: string, ...lists: string[][]) =>
      new Promise<Outcome>((resolve) =>
        kind.send(
          to,
          lists.map((keys) => ({ type: 'drop', round: 1, keys })),
          resolve,
        ),
      )
    return { view, send, close: channel.subscribe(topic, kind.onPart).close }
  }

  #hooksOf(id: string): ChannelHooks {
    const { name: source, process } = processOf(id)
    return {
      clock: { defer: (run) => void setImmediate(run) },
      subscribe: (topic, handler) => {
        this.handlers.set(`${id} ${topic}`, handler)
        return { ready: Promise.resolve(), close: () => void this.handlers.delete(`${id} ${topic}`) }
      },
      request: async (to, topic, payload, { headers }) => {
        const address = `${idOf(to)} ${topic}`
        this.requests.push(address)
        await nextTurn()
        const handler = this.handlers.get(address)
        if (handler === undefined) throw new RequestFailed({ member: to.name, topic }, 'no-subscriber', false)
        const response = JSON.stringify(handler({ source, process, headers, payload }))
        if (this.lostResponses-- > 0) throw new RequestFailed({ member: to.name, topic }, 'broken', true)
        return { text: () => response }
      },
    }
  }
}

test('sends the messages of a turn in one request for each receiver, with an outcome for each', async () => {
  const network = new Network()
  const [x, y] = [network.hold(A, 'x'), network.hold(A, 'y')]
  for (const id of [B, C])
    for (const topic of ['x', 'y']) network.hold(id, topic, (id === B) === (topic === 'x'))
  const sent = [x.send(B, ['가']), y.send(B, ['나']), x.send(C, ['다']), y.send(C, ['라'])]
  assert.deepEqual(await Promise.all(sent), ['taken', 'refused', 'refused', 'taken'])
  assert.deepEqual(network.requests, [`${B} ${BUNDLES_TOPIC}`, `${C} ${BUNDLES_TOPIC}`])
  assert.deepEqual(network.received, [`${B} x 가`, `${B} y 나`, `${C} x 다`, `${C} y 라`])
})

test('delivers each message once and in order, although responses are lost and sizes differ', async () => {
  const network = new Network()
  const [x, y] = [network.hold(A, 'x'), network.hold(A, 'y')]
  for (const topic of ['x', 'y']) network.hold(B, topic)
  network.lostResponses = 3
  const large = '가'.repeat(2 ** 20)
  const sent = [
    x.send(B, ['1'], ['2', large], ['3']),
    y.send(B, ['1'], ['2'], ['3', large.slice(0, 2 ** 14)]),
  ]
  assert.deepEqual(await Promise.all(sent), ['taken', 'taken'])
  assert.deepEqual(
    ['x', 'y'].map((topic) =>
      network.received.filter((line) => line.includes(topic)).map((line) => line.at(-1)),
    ),
    [[...'123'], [...'123']],
  )
})

for (const stopped of ['x', 'y'])
  test(`goes on with one kind while the receiver has stopped the other, ${stopped}`, async () => {
    const network = new Network()
    const kinds = ['x', 'y'].map((topic) => {
      const { close } = network.hold(B, topic)
      if (topic === stopped) close()
      const kind = network.hold(A, topic)
      return { view: kind.view, outcome: kind.send(B, ['1'], ['2']) }
    })
    const [gone, running] = stopped === 'x' ? kinds : kinds.toReversed()
    assert.equal(await running.outcome, 'taken')
    gone.view.delete(B)
    assert.equal(await gone.outcome, 'unknown')
    assert.equal(network.received.length, 2)
  })

test('takes nothing of a bundle that is malformed, or is for a former process', () => {
  const network = new Network()
  network.hold(B, 'x')
  const receive = (to: string, text: string) =>
    network.handlers.get(`${B} ${BUNDLES_TOPIC}`)?.({
      source: 'a',
      process: 1,
      headers: { to },
      payload: Buffer.from(text),
    })
  const entry = ['x', 1, JSON.stringify({ type: 'drop', round: 1, keys: ['1'] })]
  for (const text of ['', '{}', '[null]', JSON.stringify([entry, ['x']])])
    assert.deepEqual(receive(B, text), [])
  assert.deepEqual(receive('9 b', JSON.stringify([entry])), [false])
  assert.deepEqual(network.received, [])
  assert.deepEqual(receive(B, JSON.stringify([entry])), [true])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Subscriber } from '../../../../src/links/types.ts'
import { type Peer, processKey } from '../../../../src/socket-io/protocol.ts'
import type { Sender } from '../../../../src/socket-io/replay/received-operations.ts'
import { Witnesses } from '../../../../src/socket-io/replay/witnesses.ts'
import { assertNoActiveTimer, clusterOf, failure, peer, virtualTime } from './scene.ts'

const ENDED = peer('ended', 1)

/** The witnesses are two processes of `web`, and the unreachable `far`. This process started a minute ago. */
function scene(response: unknown) {
  const [asked, lost, closed] = [[] as string[], [] as string[], new AbortController()]
  const senders = new Map<string, Sender>()
  const network = { response, runningSenders: new Set<string>() }
  const { cluster, statuses } = clusterOf((target, topic) => {
    if (topic === 'missed')
      return network.runningSenders.has(processKey(target)) || Promise.reject(failure('not-alive'))
    asked.push(processKey(target))
    return network.response instanceof Error ? Promise.reject(network.response) : network.response
  })
  const servers = [peer('web', 1), peer('web', 2)] as unknown as Subscriber[]
  const witnesses = new Witnesses({
    cluster,
    signal: closed.signal,
    countsTopic: 'counts',
    missedTopic: 'missed',
    servers: { list: async () => ({ servers, unreachable: new Set(['far']) }) },
    received: { senders, startedAt: performance.now() - 60_000 },
    onLost: ({ name }) => lost.push(name),
  })
  const hear = (from: Peer, count: number | undefined, catchingUp?: Promise<void>) => {
    const now = performance.now()
    senders.set(processKey(from), { peer: from, count, metAt: now - 7, heardAt: now, catchingUp })
  }
  return { witnesses, asked, lost, closed, network, statuses, hear }
}

test('lists the senders of the last 2 minutes that have sent it an operation', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, hear } = scene([])
  hear(peer('earlier'), 3)
  await sim.advance(1)
  for (const [process, count] of [4, 5, 0, undefined].entries()) hear(peer('web', process), count)
  await sim.advance('2m')
  assert.deepEqual(witnesses.respond(), [
    ['web', 0, 4, 120_007],
    ['web', 1, 5, 120_007],
  ])
})

test('asks each server of the named members, or of all', async () => {
  const { witnesses, asked } = scene([])
  await witnesses.ask(['web', 'no server'])
  assert.deepEqual(asked.splice(0), ['1 web', '2 web'])
  await witnesses.ask(undefined)
  assert.deepEqual(asked, ['1 web', '2 web', 'undefined far'])
})

test('reports a loss after 15 s, and once for all witnesses', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, lost, network, hear } = scene([['ended', 1, 5, 90_000]])
  hear(ENDED, 4)
  void witnesses.ask(undefined)
  await sim.advance(14_990)
  assert.deepEqual(lost, [])
  await sim.advance(20)
  await sim.settled(witnesses.ask(undefined))
  assert.deepEqual(lost, ['ended'])
  network.response = [['ended', 1, 6, 90_000]]
  await sim.settled(witnesses.ask(undefined))
  assert.deepEqual(lost, ['ended', 'ended'])
})

test('keeps two processes of one member apart, also of its own', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, lost, hear } = scene(
    ['ended', 'own'].flatMap((name) => [1, 2].map((process) => [name, process, 5, 0])),
  )
  hear(ENDED, 5)
  hear(peer('ended', 2), 4)
  await sim.settled(witnesses.ask(['far']))
  assert.deepEqual(lost, ['ended', 'own'])
})

test('reports a sender that it has never met only if the witness met it after this start', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, lost } = scene([
    ['before', 1, 5, 61_000],
    ['after', 1, 5, 59_000],
  ])
  await sim.settled(witnesses.ask(undefined))
  assert.deepEqual(lost, ['after'])
})

const EXCUSES: Record<string, (parts: ReturnType<typeof scene>) => unknown> = {
  'the operations arrive': ({ hear }) => hear(ENDED, 5),
  'a fetch is under way': ({ hear }) => hear(ENDED, 4, Promise.resolve()),
  'the sender responds': ({ network }) => network.runningSenders.add(processKey(ENDED)),
  'the server closes': ({ closed }) => closed.abort(),
}
for (const [name, meanwhile] of Object.entries(EXCUSES))
  test(`reports nothing if ${name}`, async (t) => {
    const sim = await virtualTime(t)
    const parts = scene([['ended', 1, 5, 0]])
    parts.hear(ENDED, 4)
    const asking = parts.witnesses.ask(undefined)
    await sim.advance('14s')
    meanwhile(parts)
    await sim.settled(asking)
    assert.deepEqual(parts.lost, [])
  })

for (const name of ['the operations arrive', 'the server closes'])
  test(`reports nothing if ${name} during the last request to the sender`, async (t) => {
    const sim = await virtualTime(t)
    const parts = scene([['ended', 1, 5, 0]])
    const request = t.mock.method(parts.network.runningSenders, 'has', () => {
      EXCUSES[name](parts)
      return false
    })
    await sim.settled(parts.witnesses.ask(['far']))
    assert.deepEqual([request.mock.callCount(), parts.lost], [1, []])
  })

test('asks a witness once more for all that happens during a comparison', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, asked, lost, network } = scene([['ended', 1, 5, 0]])
  const asking = witnesses.ask(['far'])
  await sim.advance('1s')
  network.response = [['second', 1, 5, 0]]
  for (let i = 0; i < 10; i++) void witnesses.ask(['far'])
  await sim.settled(asking)
  assert.deepEqual([asked.length, lost], [2, ['ended', 'second']])
})

test('repeats its request only while the witness is alive', async (t) => {
  const sim = await virtualTime(t)
  const { witnesses, asked, statuses } = scene(failure('broken'))
  const asking = witnesses.ask(['far'])
  await sim.advance(150)
  statuses.set('far', 'failed')
  await sim.settled(asking)
  assert.equal(asked.length, 3)
})

test('ignores a server of 4.0.0, and each invalid response', async (t) => {
  const sim = await virtualTime(t)
  const invalid = [null, [], [7, 1, 5, 0], ['a', '1', 5, 0], ['a', 1, 1.5, 0], ['a', 1, 5], ['a', 1, 5, -1]]
  for (const response of [failure('no-subscriber'), null, { length: 1 }, invalid]) {
    const { witnesses, lost } = scene(response)
    await sim.settled(witnesses.ask(undefined))
    assert.deepEqual(lost, [])
  }
})

test('keeps no process alive while it waits', async () => {
  const { witnesses, asked, closed } = scene([['ended', 1, 5, 0]])
  await assertNoActiveTimer(() => witnesses.ask(['far']))
  assert.equal(asked.length, 1)
  closed.abort()
})

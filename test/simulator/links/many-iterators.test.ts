/** One `messages()` iterator for each browser, as in a server for server-sent events. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Message, SubscriptionOverflow } from 'folkmoot'
import { assertLinksReturnToZero } from '../../support/actors/link-leftovers.ts'
import { scene, sleep, times } from './job-scene.ts'

/** The budget in a container of 256 MiB. */
const SERVER = { messagingMemoryLimit: 64 * 2 ** 20 }

const PAYLOADS = {
  text: (n: number) => `${n % 10}`.padEnd(1_000, '한'),
  bytes: (n: number) => new Uint8Array(3_000).fill(0x30 + (n % 10), 0, 1).fill(0xff, 1),
}

const digitOf = (message: Message, kind: string) =>
  kind === 'text' ? Number(message.text()[0]) : message.payload[0] - 0x30

for (const [kind, payloadOf] of Object.entries(PAYLOADS))
  test(`none of 1,000 iterators that keep up is cut off by 100 messages with 3 kB of ${kind}`, async (t) => {
    const { sim, a, b, stat } = await scene(t, SERVER, 2)
    const readers = times(1_000, async () => {
      let count = 0
      for await (const message of a.messages('news')) {
        assert.equal(digitOf(message, kind), count % 10)
        if (++count === 100) return
        // A write to a socket can take a turn.
        if (count === 1) await sleep(20)
      }
      assert.fail('the iterator has ended')
    })
    await sim.settled(b.subscribers('news'))
    const publish = async () => {
      for (let n = 0; n < 100; n++) await b.publish('news', payloadOf(n))
    }
    await sim.settled(Promise.all([publish(), ...readers]))
    assert.equal(await stat(a, 'memory.used.bytes'), 0)
  })

test('stalled iterators end at their limits, beside others that keep up', async (t) => {
  const { sim, a, b, stat } = await scene(t, SERVER, 2)
  const stalled = times(20, () => a.messages('news'))
  const fast = times(20, async () => {
    let count = 0
    for await (const _ of a.messages('news')) if (++count === 200) break
    return count
  })
  await sim.settled(b.subscribers('news'))
  for (let n = 0; n < 200; n++) await sim.settled(b.publish('news', new Uint8Array(100_000)))
  assert.deepEqual(new Set(await sim.settled(Promise.all(fast))), new Set([200]))
  assert.ok((await stat(a, 'memory.used.bytes')) < 9 * 2 ** 20)
  for (const messages of stalled) {
    const read = async () => {
      for await (const _ of messages);
    }
    await sim.settled(assert.rejects(read(), SubscriptionOverflow))
  }
  await assertLinksReturnToZero(sim)
})

for (const order of [
  'iterator iterator',
  'iterator handler',
  'handler iterator',
  'iterator handler iterator',
])
  test(`each subscription may change its own message: ${order}`, async (t) => {
    const { sim, a, b } = await scene(t, {}, 2)
    const seen: string[] = []
    const change = (message: Message) => {
      seen.push(`${message.payload} ${message.headers.lang} ${message.subject}`)
      message.payload.fill(0)
    }
    const iterators = order.split(' ').flatMap((kind) => {
      if (kind === 'iterator') return [a.messages('news')]
      a.subscribe('news', change)
      return []
    })
    await sim.settled(b.subscribers('news'))
    await sim.settled(b.publish('news', Uint8Array.of(255, 1), { headers: { lang: 'ko' }, subject: '방' }))
    await sim.advance(100)
    for (const messages of iterators) change((await sim.settled(messages.next())).value)
    assert.deepEqual(
      seen,
      order.split(' ').map(() => '255,1 ko 방'),
    )
  })

/** Inbound links whose sender has given them up, without their end reaching the receiver. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MemberProxy } from '../../support/networks/member-proxy.ts'

/** Half of the time after which `ready` stops waiting. */
const PROMPT_MS = 500

async function scene(t: TestContext) {
  const proxy = await MemberProxy.start(t)
  const subscriber = await tolerantMember(t, { nodeName: 'subscriber', ...proxy.options })
  const received = new Set<string>()
  subscriber.subscribe('news', (message) => void received.add(message.text()))
  const deliver = (publisher: Cluster, text: string) =>
    eventually(`the message "${text}"`, async () => {
      await publisher.publish('news', text)
      return received.has(text)
    })
  const startPublisher = async (text: string) => {
    const publisher = await tolerantMember(t, { nodeName: 'publisher' })
    await publisher.join([addressOf(subscriber)])
    await deliver(publisher, text)
    return publisher
  }
  const publisher = await startPublisher('first')
  assert.equal(subscriber.links().length, 1)
  return { proxy, subscriber, publisher, deliver, startPublisher }
}

async function assertOnlyLiveLinks(subscriber: Cluster, count: number): Promise<void> {
  await eventually(
    () => `${count} links, not ${JSON.stringify(subscriber.links())}`,
    () => subscriber.links().length === count,
  )
  // A busy machine can delay a single attempt.
  await eventually('ready is prompt', async () => {
    const start = performance.now()
    using subscription = subscriber.subscribe('room', () => undefined)
    await subscription.ready
    return performance.now() - start < PROMPT_MS
  })
}

describe('a subscriber closes the dead link of a publisher', { concurrency: true }, () => {
  for (const hasSuccessor of [true, false]) {
    test(`that has left and vanished, ${hasSuccessor ? 'with' : 'without'} a successor`, async (t) => {
      const { proxy, subscriber, publisher, startPublisher } = await scene(t)
      await publisher.leave()
      await subscriber.waitFor({ name: 'publisher', status: 'left' }, 1)
      proxy.stall()
      await publisher.shutdown()
      if (hasSuccessor) await startPublisher('second')
      await assertOnlyLiveLinks(subscriber, hasSuccessor ? 1 : 0)
    })
  }

  test('that has replaced it', async (t) => {
    const { proxy, subscriber, publisher, deliver } = await scene(t)
    proxy.stall()
    await deliver(publisher, 'second')
    await assertOnlyLiveLinks(subscriber, 1)
  })
})

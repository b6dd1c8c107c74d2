/** Messages that are on their way when their publisher or their subscriber drains or leaves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MemberProxy } from '../../support/networks/member-proxy.ts'
import { MessagingProcess } from '../../support/processes/messaging-process.ts'
import { localPair, PATIENT } from './members.ts'

test('a drain is not done while a live subscriber has not confirmed its messages', async (t) => {
  const proxy = await MemberProxy.start(t)
  const subscriber = await tolerantMember(t, { nodeName: 'subscriber', ...proxy.options })
  const publisher = await tolerantMember(t, { nodeName: 'publisher' })
  let received = 0
  subscriber.subscribe('orders', () => void received++)
  await publisher.join([addressOf(subscriber)])
  await publisher.publish('orders', 'first')
  await publisher.request('subscriber', 'orders', '', PATIENT)
  proxy.stall()
  proxy.stallsNew = true
  for (let i = 0; i < 100; i++) await publisher.publish('orders', i)
  // The deadline leaves time for the other steps of the drain.
  const { how } = await publisher.drain({ deadline: 7_000 })
  assert.equal(received, 2)
  assert.match(how, /^(deadline|undelivered)$/)
})

test('a slow subscriber has handled all earlier messages when its drain is done', async (t) => {
  const count = 12_000
  const [publisher, subscriber] = await localPair(t)
  let [started, handled, handlerMs] = [0, 0, 1_500]
  await subscriber.subscribe('jobs', async () => {
    started += 1
    await sleep(handlerMs)
    handled += 1
  }).ready
  // Most messages still wait at the publisher when the leave is over. The rest need not be slow.
  publisher.once('member-leave', async () => {
    await sleep(3_000, undefined, { ref: false })
    handlerMs = 0
  })
  for (let i = 0; i < count; i++) void publisher.publish('jobs', 'x'.repeat(1_000))
  await eventually('the first handlers run', () => started > 0)
  const { how } = await subscriber.drain({ deadline: PATIENT.timeout })
  assert.deepEqual({ how, handled }, { how: 'done', handled: count })
})

for (const order of ['before its leave, to a blocked subscriber', 'after its leave']) {
  test(`the first messages of a job arrive or are reported if it publishes ${order}`, async (t) => {
    const subscriber = new MessagingProcess()
    t.after(() => subscriber.kill())
    const address = await subscriber.start({ nodeName: 'subscriber', ...LOAD_TOLERANT })
    const job = await tolerantMember(t, { nodeName: 'job' })
    await job.join([address])
    const unblock = order.includes('blocked') ? await subscriber.block() : undefined
    if (unblock === undefined) await job.leave()
    for (let i = 0; i < 100; i++) await job.publish('flood', i)
    await job.leave()
    await job.shutdown()
    unblock?.()
    let counts = await subscriber.call('counts')
    await eventually(
      () => `all messages or messages-lost: ${JSON.stringify(counts)}`,
      async () => {
        counts = await subscriber.call('counts')
        return counts.received === 100 || counts.lost > 0
      },
    )
  })
}

/** Situations in which a publisher in another process must lose no message, or report the loss. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { FLOODED } from '../../support/processes/messaging-process.ts'
import { PATIENT, remoteMember } from './members.ts'

const [OLD_KEY, NEW_KEY] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))
/** Longer than a publisher waits for a blocked subscriber. */
const SLOW_MS = 3_000

describe('a publisher', { concurrency: true }, () => {
  test('is paced by handlers that take seconds', async (t) => {
    const subscriber = await tolerantMember(t, { nodeName: 'subscriber', tags: FLOODED })
    const seen = { handled: 0, lost: 0 }
    let slowStart: Promise<void> | undefined
    subscriber.on('messages-lost', () => seen.lost++)
    subscriber.subscribe('flood', async () => {
      slowStart ??= sleep(SLOW_MS)
      await slowStart
      seen.handled += 1
    })
    const publisher = await remoteMember(t, subscriber, 'publisher', {})
    // More bytes than its queue holds.
    const sent = await publisher.call('flood', 10_000, 6_000)
    await eventually('all messages, or a loss', () => seen.handled === sent || seen.lost > 0)
    assert.deepEqual(seen, { handled: sent, lost: 0 })
  })

  test('sends its backlog to a slow subscriber before drain() is done', async (t) => {
    const subscriber = await tolerantMember(t, { nodeName: 'subscriber', tags: FLOODED })
    const running: (() => void)[] = []
    let [handled, perTick] = [0, 50]
    const ticks = setInterval(() => {
      for (const finish of running.splice(0, perTick)) finish()
    }, 100)
    t.after(() => clearInterval(ticks))
    subscriber.subscribe('flood', async () => {
      if (perTick < Number.POSITIVE_INFINITY) await new Promise<void>((finish) => running.push(finish))
      handled += 1
    })
    const publisher = await remoteMember(t, subscriber, 'publisher', {})
    const flood = publisher.call('flood', 100)
    await eventually('the subscriber sets the pace', () => handled >= 500)
    await publisher.call('stopFlood')
    const drained = publisher.call('drain')
    await Promise.race([drained, sleep(2 * SLOW_MS)])
    perTick = Number.POSITIVE_INFINITY
    const [sent] = await Promise.all([flood, drained])
    await eventually(
      () => `${handled} of ${sent} messages`,
      () => handled === sent,
    )
  })

  test('reports a message that it has skipped while its key was removed, and gets its response', async (t) => {
    const options = { encryptionKeys: [OLD_KEY, NEW_KEY] }
    const subscriber = await tolerantMember(t, { nodeName: 'subscriber', ...options })
    let isToldOrServed = false
    let respond: ((text: string) => void) | undefined
    subscriber.on('messages-lost', () => {
      isToldOrServed = true
    })
    subscriber.subscribe('report', () => new Promise<string>((resolve) => (respond = resolve)))
    const publisher = await remoteMember(t, subscriber, 'publisher', options)
    const request = publisher.call('request', 'subscriber', 'report', 0, PATIENT.timeout)
    await eventually('the handler runs', () => respond)
    await publisher.call('setKeys', [NEW_KEY, OLD_KEY])

    const unblock = await publisher.block('news')
    const { ready } = subscriber.subscribe('news', () => {
      isToldOrServed = true
    })
    await subscriber.keys.setLocal({ encryptionKeys: [NEW_KEY] })
    await ready
    unblock()
    await eventually('the message, or its loss', () => isToldOrServed)
    respond?.('done')
    assert.equal(await request, true)
  })
})

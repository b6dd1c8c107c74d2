/** When a process that ends asks a slow subscriber to take its whole queue. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { linked } from './scripted.ts'

/** A message waits for a topic that its subscriber throttles. */
async function scene() {
  const script = await linked()
  const { a, link, publish, timeUntil } = script
  await link.send('throttle t')
  await publish('t')
  const timeUntilAsked = () => timeUntil(() => link.count('surplus') > 0)
  return { ...script, ending: a.links.ending, timeUntilAsked }
}

for (const [deadlineMs, askedAfterMs] of [
  [3_000, 2_000],
  [10_000, 8_000],
  [25_000, 21_000],
])
  test(`a drain of ${deadlineMs} ms asks after ${askedAfterMs} ms`, async () => {
    const { ending, timeUntilAsked } = await scene()
    ending.onDrain(deadlineMs)
    assert.equal(await timeUntilAsked(), askedAfterMs)
  })

test('a process whose drain has ended does not ask', async () => {
  const { ending, link, run } = await scene()
  ending.onDrain(3_000)
  ending.onDrainEnded()
  await run(5_000)
  assert.equal(link.count('surplus'), 0)
})

test('a leave asks a second before it stops waiting, and not after that', async () => {
  const { ending, link, run, publish } = await scene()
  void ending.sendQueued()
  /** The subscriber takes one message in each tick, so the queue keeps moving. */
  const advance = async (ticks: number) => {
    for (let i = 0; i < ticks; i++) {
      await publish('t')
      await link.send('throttle t #1')
      await run(500)
    }
  }
  await advance(17)
  assert.equal(link.count('surplus'), 0)
  await advance(1)
  assert.equal(link.count('surplus'), 1)
  await advance(3)
  link.take()
  await advance(4)
  assert.equal(link.take('surplus'), '')
})

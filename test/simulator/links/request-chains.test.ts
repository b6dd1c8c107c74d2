/** A request that is given the `signal` of a received request inherits the time that its caller has left. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const SECONDS = 6
const CAPACITY = 50

/** The last of three members handles 50 requests a second. */
async function chain(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [first, middle, last] = sim.nodes
  const work = () => new Promise((resolve) => setTimeout(resolve, 100))
  last.cluster.subscribe('work', work, { concurrency: 5 })
  middle.cluster.on('handler-failed', () => undefined)
  return { sim, first, middle, last }
}

test('keeps its goodput at twice the capacity of the second hop', async (t) => {
  const { sim, first, middle, last } = await chain(t)
  const forward = async ({ signal }: Message) =>
    void (await middle.cluster.request(last.name, 'work', '', { signal }))
  middle.cluster.subscribe('work', forward)
  let answered = 0
  for (let i = 0; i < 2 * CAPACITY * SECONDS; i++) {
    first.cluster.request(middle.name, 'work', '', { timeout: 1_000 }).then(
      () => answered++,
      () => undefined,
    )
    await sim.advance(1_000 / (2 * CAPACITY))
  }
  assert.ok(answered >= 0.9 * CAPACITY * (SECONDS - 0.1), `${answered} were answered`)
})

for (const [name, signalOf] of Object.entries({
  'a signal that is derived from it': (message: Message) => AbortSignal.any([message.signal]),
  'the signal of a request that has been answered': (message: Message) => message.signal,
}))
  test(`gives a request its whole timeout with ${name}`, async (t) => {
    const { sim, first, middle, last } = await chain(t)
    const background: Promise<unknown>[] = []
    middle.cluster.subscribe('work', (message) => {
      const signal = signalOf(message)
      // These take 2 s in all, and the caller of this handler waits for 200 ms.
      for (let i = 0; i < 100; i++) background.push(middle.cluster.request(last.name, 'work', '', { signal }))
    })
    await sim.settled(first.cluster.request(middle.name, 'work', '', { timeout: 200 }))
    assert.equal((await sim.settled(Promise.all(background))).length, 100)
  })

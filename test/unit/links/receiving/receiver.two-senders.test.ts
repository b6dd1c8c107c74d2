/** What happens to one sender must not affect another. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Origin } from '../../../../src/links/receiving/call.ts'
import { OWN_QUEUE } from '../../../../src/links/receiving/subscriptions.ts'
import { MiB, numbers } from '../scene.ts'
import { Script } from '../scripted.ts'

const MAX_HANDSHAKES_PER_MEMBER = 256
const MAX_RUNNING_HANDLERS = { topic: 1_024, sender: 16_384 }

for (const failed of ['b', 'c'])
  test(`the failure of ${failed} ends only the doubt about its own messages`, async () => {
    const { a, b, member, dial, hold, run } = new Script()
    const members = new Map([
      ['b', b],
      ['c', member('c')],
    ])
    const lost: string[] = []
    a.onLost = (source) => lost.push(source)
    hold('t')
    for (const name of members.keys()) {
      const link = await dial(name)
      await link.send('message t')
      await link.close()
    }
    members.get(failed)?.list('failed')
    await run(1_000)
    assert.deepEqual(lost, [failed])
  })

test('a member with too many handshakes loses its own oldest one', async () => {
  const { dial } = new Script()
  const links = [await dial('c', 1, [])]
  for (let i = 0; i <= MAX_HANDSHAKES_PER_MEMBER; i++) links.push(await dial('b', i, []))
  assert.deepEqual(
    links.flatMap(({ isClosed }, index) => (isClosed ? [index] : [])),
    [1],
  )
})

/** One request runs in a handler with its own queue, and one of each sender waits behind it. */
async function twoBacklogs() {
  const script = new Script()
  const options = { concurrency: 1, [OWN_QUEUE]: true }
  const { close } = script.hold('t', options)
  const links = [await script.dial('b'), await script.dial('c')]
  await links[0].send('request t #1', 'request t #2')
  await links[1].send('request t #2')
  return { ...script, close, links }
}

test('a closed subscription fails the waiting requests of each sender', async () => {
  const { close, links, run } = await twoBacklogs()
  close()
  await run()
  for (const link of links) assert.match(link.take('failure'), /^failure threw #2 [^,]*$/)
})

test('a member that is about to end refuses the waiting requests of each sender', async () => {
  const { a, links, run } = await twoBacklogs()
  a.links.receiver.inbox.cut()
  await run()
  for (const link of links) assert.equal(link.take('failure'), 'failure full #2')
})

test('refuses the requests of a sender at its limit of calls, although another sender has an older backlog', async () => {
  const { dial, hold, run } = new Script()
  const [other, saturated] = [await dial('b'), await dial('c')]
  hold('t', { concurrency: 1 })
  await other.send('request t #1', 'request t #2')
  for (const topic of numbers(MAX_RUNNING_HANDLERS.sender / MAX_RUNNING_HANDLERS.topic)) {
    hold(topic)
    await saturated.send(...Array(MAX_RUNNING_HANDLERS.topic).fill(`message ${topic}`))
  }
  hold('u')
  await saturated.send('request u #1')
  await run(1_500)
  assert.equal(saturated.take('failure'), 'failure full #1')
  assert.equal(other.take('failure'), '')
})

test('the backlogs of all senders share the memory that a draining sender may fill', async () => {
  const { a, dial, hold } = new Script({ memoryLimitBytes: 10 * MiB })
  hold('t', { concurrency: 1 })
  const spareBytes = []
  for (const name of 'bcd') {
    await (await dial(name)).send('message t', 'message t')
    spareBytes.push(a.links.receiver.inbox.spareBytesOf(new Origin('e', 7)))
  }
  // Half of the 8 MiB for received calls is divided among the backlogs and one more.
  assert.deepEqual(
    spareBytes.map((bytes) => Math.round((4 * MiB) / bytes)),
    [2, 3, 4],
  )
})

/** Held broadcasts of a real process. Their rules are tested in `test/unit/links/sending/broadcast-batcher.test.ts`. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'

const SUBSCRIBERS = 8
const MESSAGES = Array.from({ length: 20 }, (_, i) => String(i))

test('delivers what a publisher holds when it calls process.exit()', async (t) => {
  const seeds: string[] = []
  const logs = Array.from({ length: SUBSCRIBERS }, (): string[] => [])
  for (const [i, log] of logs.entries()) {
    const member = await tolerantMember(t, { nodeName: `subscriber-${i}`, threads: 'none' })
    member.subscribe('news', (message) => void log.push(message.text()))
    if (i > 0) await member.join([seeds[0]])
    seeds.push(addressOf(member))
  }
  const program = fileURLToPath(new URL('./exiting-publisher.js', import.meta.url))
  await promisify(execFile)(process.execPath, [program, seeds[0], `${SUBSCRIBERS}`, `${MESSAGES.length}`], {
    signal: t.signal,
  })
  await eventually('the last message', () => logs.every((log) => log.length === MESSAGES.length))
  assert.deepEqual(logs, Array(SUBSCRIBERS).fill(MESSAGES))
})

test('keeps a stream in order through the restart of a subscriber and the drain of its publisher', async (t) => {
  const publisher = await tolerantMember(t, { nodeName: 'publisher' })
  const subscribe = async (nodeName: string, bind = '127.0.0.1:0') => {
    const member = await tolerantMember(t, { nodeName, bind })
    const seen = { count: 0, last: -1, isWarned: true, silentGaps: 0 }
    member.on('messages-lost', () => {
      seen.isWarned = true
    })
    member.subscribe('news', (message) => {
      const number = message.json<number>()
      if (seen.isWarned ? number <= seen.last : number !== seen.last + 1) seen.silentGaps += 1
      Object.assign(seen, { count: seen.count + 1, last: number, isWarned: false })
    })
    await member.join([addressOf(publisher)])
    return { member, seen }
  }
  const [first, ...steady] = await Promise.all(
    Array.from({ length: SUBSCRIBERS + 1 }, (_, i) => subscribe(`subscriber-${i}`)),
  )
  await eventually('all subscribers', async () => (await publisher.subscribers('news')).length > SUBSCRIBERS)
  let [sent, isStreaming] = [0, true]
  const stream = async () => {
    for (; isStreaming && !t.signal.aborted; await nextTurn()) await publisher.publish('news', sent++)
  }
  const streamed = stream()
  await eventually('the first process receives', () => first.seen.count > 100)
  const address = addressOf(first.member)
  await first.member.shutdown()
  const second = await subscribe('subscriber-0', address)
  await eventually('the second process receives', () => second.seen.count > 100)
  isStreaming = false
  await streamed
  await publisher.drain()
  await eventually('the last message', () => [second, ...steady].every(({ seen }) => seen.last === sent - 1))
  for (const { seen } of steady) assert.equal(seen.count, sent)
  for (const { seen } of [first, second, ...steady]) assert.equal(seen.silentGaps, 0)
})

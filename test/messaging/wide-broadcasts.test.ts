/** Held broadcasts of a real process. Their rules are tested in `test/unit/links/wide-broadcasts.test.ts`. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { eventually } from '../helpers/eventually.ts'
import { addressOf } from '../helpers/local.ts'
import { tolerantMember } from '../helpers/members.ts'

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

/** Callers and workers of 1.1.0, whose streams have a fixed window. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { releasedLibrary, withoutReleased } from '../../support/released.ts'
import { PATIENT } from './members.ts'

test('streams many windows to and from 1.1.0, for fast and slow readers', {
  skip: withoutReleased,
}, async (t) => {
  const released: typeof import('folkmoot') = await import(releasedLibrary('1.1.0'))
  const old = await released.Cluster.create({
    ...LOAD_TOLERANT,
    nodeName: 'old',
    bind: '127.0.0.1:0',
    threads: 'none',
  })
  t.after(() => old.shutdown())
  const current = await tolerantMember(t, { nodeName: 'current' })
  await current.join([addressOf(old)])
  const file = randomBytes(3_000_000)
  for (const [caller, worker] of [
    [old, current],
    [current, old],
  ]) {
    const topic = worker.localMember().name
    worker.subscribe(topic, async function* (message) {
      const size = message.json<number>()
      for (let at = 0; at < file.length; at += size) yield file.subarray(at, at + size)
    })
    const download = async (size: number, isSlow: boolean) => {
      const received: Uint8Array[] = []
      for await (const { payload } of await caller.requestAny(topic, size, { ...PATIENT, stream: true })) {
        received.push(payload)
        if (isSlow) await nextTurn()
      }
      assert.ok(Buffer.concat(received).equals(file), `parts of ${size} bytes from ${topic}`)
    }
    await Promise.all(
      [1_000, 65_536, 700_000].flatMap((size) => [download(size, false), download(size, true)]),
    )
  }
})

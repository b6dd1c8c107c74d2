/** Links between real processes that are killed, drained or blocked. bench/ has the durations. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { RequestFailed } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { DETECTING } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { FLOODED } from '../../support/processes/messaging-process.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { ENCRYPTIONS, PATIENT, remoteMember } from './members.ts'

const MIB = 2 ** 20
const CALLERS = 8
const FLOOD_MIB = 128
/** The queue for a peer holds 32 MiB. */
const MAX_GROWTH_MIB = 48
/** Longer than the default suspicion timeout. */
const RELEASE_BLOCK_MS = 15_000

for (const [encryption, keys] of Object.entries(ENCRYPTIONS)) {
  if (encryption === 'without keys' && !IS_FULL_MATRIX) continue
  describe(encryption, () => {
    test('rejects the pending requests of a killed receiver', async (t) => {
      const caller = await tolerantMember(t, { nodeName: 'caller', ...keys })
      const receiver = await remoteMember(t, caller, 'receiver', keys)
      const pending = Promise.allSettled(
        Array.from({ length: 100 }, () => caller.request('receiver', 'hold', '', PATIENT)),
      )
      await eventually('all handlers run', async () => (await receiver.call('counts')).held === 100)
      await receiver.kill()
      for (const result of await pending) {
        assert.ok(result.status === 'rejected' && result.reason instanceof RequestFailed)
        assert.deepEqual([result.reason.reason, result.reason.mayHaveRun], ['broken', true])
      }
      await assert.rejects(caller.request('receiver', 'echo', '', PATIENT), {
        reason: /^(unreachable|not-alive)$/,
        mayHaveRun: false,
      })
    })

    test('fails no request during a rolling restart, if the caller retries unless mayHaveRun', async (t) => {
      const caller = await tolerantMember(t, { nodeName: 'caller', ...keys })
      const tags = { role: 'worker' }
      const start = (name: string) => remoteMember(t, caller, name, { ...keys, tags, threads: 'one' })
      const names = ['worker-1', 'worker-2']
      const workers = [await start(names[0]), await start(names[1])]
      const failures: unknown[] = []
      let [answered, isOver] = [0, false]
      t.after(() => {
        isOver = true
      })
      const call = async (loop: number) => {
        for (let number = 0; !isOver; number++) {
          const key = `${loop} ${number}`
          try {
            assert.equal(
              (await caller.request(caller.owner(key, { tags }), 'work', key, PATIENT)).text(),
              key,
            )
            answered += 1
          } catch (error) {
            if (!(error instanceof RequestFailed) || error.mayHaveRun) failures.push(error)
            await sleep(10)
          }
        }
      }
      const load = Promise.all(Array.from({ length: CALLERS }, (_, loop) => call(loop)))
      const isBusy = (i: number) =>
        eventually(
          `${names[i]} handles requests`,
          async () => (await workers[i].call('counts')).worked > CALLERS,
        )

      let handled = 0
      for (const [i, name] of names.entries()) {
        await isBusy(i)
        handled += await workers[i].call('drain')
        await eventually(`${name} has left`, () => caller.member(name)?.status === 'left')
        workers[i] = await start(name)
        await isBusy(i)
      }
      isOver = true
      await load
      for (const worker of workers) handled += (await worker.call('counts')).worked
      assert.deepEqual(failures, [])
      assert.equal(handled, answered, 'each request that a handler got was answered')
    })

    test('keeps a blocked receiver alive, bounds the memory of its sender, and reports the loss', async (t) => {
      const options = { ...keys, ...(IS_FULL_MATRIX && DETECTING) }
      const observer = await tolerantMember(t, { nodeName: 'observer', ...options, threads: 'one' })
      const receiver = await remoteMember(t, observer, 'receiver', { ...options, tags: FLOODED })
      const sender = await remoteMember(t, observer, 'sender', { ...options, threads: 'one' })
      await sender.call('connect', 'receiver')
      const before = await sender.call('heldBytes')

      const unblock = await receiver.block()
      await Promise.all([sender.call('flood', MIB, FLOOD_MIB), sleep(IS_FULL_MATRIX ? RELEASE_BLOCK_MS : 0)])
      const growth = ((await sender.call('heldBytes')) - before) / MIB
      assert.ok(growth < MAX_GROWTH_MIB, `the sender holds ${growth} MiB more`)
      await eventually('the receiver acks a ping', () => observer.ping('receiver').catch(() => false))
      unblock()

      await eventually('the loss is reported', async () => (await receiver.call('counts')).lost > 0)
      await eventually(
        'the queued messages arrive',
        async () => (await receiver.call('counts')).received > 16,
      )
      assert.equal((await sender.call('counts')).failures, 0)
    })
  })
}

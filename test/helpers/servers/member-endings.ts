/** Tests of the option `cluster` of `lead()`, which every store must pass. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { Leading } from 'folkmoot/etcd'
import { eventually } from '../eventually.ts'
import { startMember } from '../members.ts'
import type { Scope } from './programs.ts'

/** So long that only a released lock lets the next one lead during the test. */
const ttl = 600_000

export function testMemberEndings(start: (t: Scope) => Promise<Leading>): void {
  test('the term ends when its member drains, leaves or shuts down', async (t) => {
    const store = await start(t)
    for (const end of ['drain', 'leave', 'shutdown'] as const) {
      const cluster = await startMember(t)
      let signal: AbortSignal | undefined
      const leading = store.lead(
        end,
        async (term) => {
          signal = term.signal
          await once(signal, 'abort')
          await term.write({ last: 'word' })
          return term.token
        },
        { cluster, ttl },
      )
      await Promise.race([leading, eventually('it leads', () => signal)])
      const lead = () => store.lead(end, () => assert.fail('it leads'), { cluster, ttl })
      const waiting = assert.rejects(lead(), { code: 'ERR_CLUSTER_LEFT' })
      const next = store.lead(end, ({ token }) => token, { cluster: await startMember(t), ttl })
      await cluster[end]()
      await eventually(`the signal aborts at ${end}()`, () => signal?.aborted)
      await waiting
      assert.ok((await next) > (await leading))
      await assert.rejects(lead(), { code: 'ERR_CLUSTER_LEFT' })
    }

    // A member allows 1,024 waits, and each call would need three.
    const cluster = await startMember(t)
    const signal = AbortSignal.abort(new Error('not now'))
    for (let i = 0; i < 400; i++)
      await assert.rejects(
        store.lead('often', () => 0, { cluster, signal }),
        { message: 'not now' },
      )
    assert.equal(await store.lead('often', () => 'led', { cluster }), 'led')

    for (const wrong of [{ cluster: null }, { cluster: {} }, { signal: new AbortController() }])
      await assert.rejects(Reflect.apply(store.lead, store, ['job', () => 0, wrong]), {
        code: 'ERR_INVALID_ARGUMENT',
      })
  })
}

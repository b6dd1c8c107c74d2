/** Tests of the option `cluster` of `lead()`, which every store must pass. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import type { Leading, Term } from 'folkmoot/etcd'
import { eventually } from '../eventually.ts'
import { folderOf } from '../local.ts'
import { startMember } from '../members.ts'
import type { Scope } from './programs.ts'

/** So long that only a released lock lets the next one lead during the test. */
const ttl = 600_000

/** Whether `lead()` has settled when a drain ends, if its work stops only after the drain's `until`. */
export async function isReleasedByDrain(
  store: Leading,
  cluster: Cluster,
  options: { cluster?: Cluster } = {},
): Promise<boolean> {
  const drainer = new EventEmitter()
  let isLeading = false
  let isReleased = false
  const work = async ({ write }: Term) => {
    isLeading = true
    await once(drainer, 'until')
    for (let step = 0; step < 20; step++) await write({ step: String(step) })
  }
  void store.lead('drained', work, { ...options, ttl }).then(() => (isReleased = true))
  await eventually('it leads', () => isLeading)
  await cluster.drain({ until: () => drainer.emit('until') })
  return isReleased
}

export function testMemberEndings(start: (t: Scope) => Promise<Leading>): void {
  test('drain() waits for the work and the release, also of a process that shares its member', async (t) => {
    const store = await start(t)
    const shared = { nodeName: 'web', share: folderOf(t, 'share-'), threads: 'one' } as const
    await startMember(t, shared)
    for (const options of [{}, shared]) {
      const cluster = await startMember(t, options)
      assert.ok(await isReleasedByDrain(store, cluster, { cluster }))
    }
  })

  test('a job can await drain()', async (t) => {
    const store = await start(t)
    const cluster = await startMember(t)
    const work = ({ write }: Term) => write({ last: 'word' }).then(() => cluster.drain())
    assert.equal((await store.lead('job', work, { cluster })).how, 'done')
  })

  test('the term ends when its process drains or leaves, although the member does not show it', async (t) => {
    const store = await start(t)
    const shared = { nodeName: 'web', share: folderOf(t, 'share-'), threads: 'one' } as const
    await startMember(t, shared)
    for (const [end, options] of [
      ['drain', shared],
      ['leave', shared],
      ['drain', { tags: { full: 'x'.repeat(498) } }],
    ] as const) {
      const cluster = await startMember(t, options)
      let signal: AbortSignal | undefined
      const work = (term: { signal: AbortSignal }) => {
        signal = term.signal
        return once(signal, 'abort')
      }
      const leading = store.lead('job', work, { cluster, ttl })
      await eventually('it leads', () => signal)
      if (end === 'leave') await cluster.leave()
      else assert.equal((await cluster.drain({ until: leading })).how, 'done')
      assert.equal(signal?.reason?.code, 'ERR_CLUSTER_LEFT')
      await leading
      await assert.rejects(store.lead('job', work, { cluster, ttl }), { code: 'ERR_CLUSTER_LEFT' })
    }
  })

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

/** Leaders and candidates of a real store that responds slowly or not at all. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Leading, Term } from 'folkmoot/etcd'
import { eventually } from '../eventually.ts'
import { tolerantMember } from '../members.ts'
import { assertTermsLast, campaign, hasPassed, namesOf } from './lost-server.ts'
import type { Relay } from './relay.ts'

export interface SlowStore {
  /** Returns a new client, and the relay through which it reaches the store. */
  connect(t: TestContext): Promise<{ store: Leading; relay: Relay }>
  /** Matches the request of a term's write. */
  readonly write: RegExp
  /** The store's default. */
  readonly ttl: number
}

export function testSlowStore({ connect, write, ttl }: SlowStore): void {
  test('200 jobs keep their terms while writes take 1.5 s', async (t) => {
    const { store, relay } = await connect(t)
    const names = namesOf(200).map((name) => `writing/${name}`)
    const { terms, resign } = await campaign(t, store, names, { ttl })
    await eventually('all terms have begun', () => terms.length >= names.length)
    relay.delayOf = (request) => (write.test(request) ? 1_500 : 0)
    let written = 0
    const writeCheckpoints = async (term: Term) => {
      for (;;) {
        await term.write({ checkpoint: String(written) })
        written += 1
        await sleep(2_000, undefined, { signal: term.signal })
      }
    }
    for (const term of terms) writeCheckpoints(term).catch(() => undefined)
    const hasOutlastedTtl = hasPassed(1.5 * ttl)
    await assertTermsLast(terms, () => hasOutlastedTtl() && written >= 50)
    t.diagnostic(`${written} writes`)
    relay.delayOf = () => 0
    await resign()
  })

  test('300 free names are led while each response takes 500 ms', async (t) => {
    const { store, relay } = await connect(t)
    relay.delayOf = () => 500
    const startedAt = performance.now()
    const { terms, resign } = await campaign(t, store, namesOf(300), { ttl })
    await eventually(
      () => `all terms have begun, not ${terms.length}`,
      () => terms.length >= 300,
    )
    t.diagnostic(`after ${Math.round(performance.now() - startedAt)} ms`)
    await assertTermsLast(terms, hasPassed(ttl))
    relay.delayOf = () => 0
    await resign()
  })

  test('a waiting candidate drains while the store is silent', async (t) => {
    const { store, relay } = await connect(t)
    const cluster = await tolerantMember(t)
    let hasAsked = false
    relay.losesResponse = () => {
      hasAsked = true
      return true
    }
    const led = store.lead('silent', () => undefined, { cluster, ttl: 90_000 })
    await eventually('the candidate has asked', () => hasAsked)
    assert.equal((await cluster.drain({ deadline: 8_000 })).how, 'done')
    await assert.rejects(led, { code: 'ERR_CLUSTER_LEFT' })
  })
}

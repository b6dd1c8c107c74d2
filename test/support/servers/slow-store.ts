/** Leaders and candidates of a real store that responds slowly or not at all. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Leading, Term } from 'folkmoot/etcd'
import { eventually } from '../eventually.ts'
import { tolerantMember } from '../members.ts'
import { IS_FULL_MATRIX } from '../scale.ts'
import { assertTermsLast, campaign, hasPassed, namesOf, TTL_MS } from './lost-server.ts'
import { relayTo } from './relay.ts'
import { startRelayThread } from './relay-thread.ts'

/**
 * Beside other tests, a process may not get the CPU time for 90 renewals a second. So the `ttl` and all
 * delays are longer by this factor, which keeps the number of requests in flight.
 */
const STRETCH = IS_FULL_MATRIX ? 1 : 3
const ttl = STRETCH * TTL_MS
const [WRITE_MS, RESPONSE_MS, CHECKPOINT_INTERVAL_MS] = [1_500, 500, 2_000].map((ms) => STRETCH * ms)
const PATIENT = { within: 90_000 }
/** What a standby for 300 names may read. */
const MAX_STANDBY_BYTES = { atFirst: 600_000, perSecond: 150_000 }

export interface SlowStore {
  /** Returns the URL of a server. */
  start(t: TestContext): Promise<string>
  connect(t: TestContext, url: string): Leading
  /** Matches the request of a term's write. */
  readonly write: RegExp
}

export function testSlowStore({ start, connect, write }: SlowStore): void {
  test(`200 jobs keep their terms while writes take ${WRITE_MS} ms`, async (t) => {
    const relay = await startRelayThread(t, await start(t))
    const store = connect(t, relay.url)
    const names = namesOf(200).map((name) => `writing/${name}`)
    const { terms, resign } = await campaign(t, store, names, { ttl })
    await eventually('all terms have begun', () => terms.length >= names.length, PATIENT)
    await relay.setDelay(WRITE_MS, write)
    let written = 0
    const writeCheckpoints = async (term: Term) => {
      for (;;) {
        await term.write({ checkpoint: String(written) })
        written += 1
        await sleep(CHECKPOINT_INTERVAL_MS, undefined, { signal: term.signal })
      }
    }
    for (const term of terms) writeCheckpoints(term).catch(() => undefined)
    const hasOutlastedTtl = hasPassed(1.5 * ttl)
    await assertTermsLast(terms, () => hasOutlastedTtl() && written >= 50)
    t.diagnostic(`${written} writes`)
    await relay.setDelay(0)
    await resign()
  })

  test(`300 free names are led while each response takes ${RESPONSE_MS} ms`, async (t) => {
    const relay = await startRelayThread(t, await start(t))
    const store = connect(t, relay.url)
    await relay.setDelay(RESPONSE_MS)
    const startedAt = performance.now()
    const { terms, resign } = await campaign(t, store, namesOf(300), { ttl })
    await eventually(
      () => `all terms have begun, not ${terms.length}`,
      () => terms.length >= 300,
      PATIENT,
    )
    t.diagnostic(`after ${Math.round(performance.now() - startedAt)} ms`)
    await assertTermsLast(terms, hasPassed(ttl))
    await relay.setDelay(0)
    await resign()
  })

  for (const responseMs of IS_FULL_MATRIX ? [0, RESPONSE_MS] : [0])
    test(`a standby for 300 names reads little, and it and the leader drain, with a delay of ${responseMs} ms`, async (t) => {
      const url = await start(t)
      const names = namesOf(300).map((name) => `standby-${responseMs}/${name}`)
      const compete = async (nodeName: string) => {
        const relay = await relayTo(t, url, responseMs)
        const [store, cluster] = [connect(t, relay.url), await tolerantMember(t, { nodeName })]
        const terms: Term[] = []
        const work = async (term: Term) => {
          terms.push(term)
          if (!term.signal.aborted) await once(term.signal, 'abort')
        }
        for (const name of names) store.lead(name, work, { cluster, ttl: 90_000 }).catch(() => undefined)
        return { relay, cluster, terms }
      }
      const leader = await compete('leader')
      await eventually('all terms have begun', () => leader.terms.length === names.length, PATIENT)
      const startedAt = performance.now()
      const standby = await compete('standby')
      const hasWaited = hasPassed(IS_FULL_MATRIX ? 14_000 : 2_000)
      await assertTermsLast(leader.terms, () => hasWaited() && standby.relay.responseBytes > 0)
      const [bytes, seconds] = [standby.relay.responseBytes, (performance.now() - startedAt) / 1_000]
      t.diagnostic(`${bytes} bytes in ${seconds.toFixed(1)} s`)
      assert.ok(bytes < MAX_STANDBY_BYTES.atFirst + seconds * MAX_STANDBY_BYTES.perSecond)
      for (const { cluster } of [standby, leader])
        assert.equal((await cluster.drain({ deadline: PATIENT.within })).how, 'done')
      assert.equal(standby.terms.length, 0)
    })

  test('a waiting candidate drains while the store is silent', async (t) => {
    const relay = await relayTo(t, await start(t))
    const store = connect(t, relay.url)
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

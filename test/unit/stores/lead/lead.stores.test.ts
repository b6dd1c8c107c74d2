/** `lead()` with the real clients and locks of etcd and Consul, and stores that respond slowly in virtual time. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { lead } from '../../../../src/stores/lead/lead.ts'
import type { Term } from '../../../../src/stores/lead/term.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { ModelStore, SILENCE_MS, STORE_KINDS } from '../model-store.ts'
import { outcomeOf } from '../virtual-time.ts'

const DEFAULT_TTL_MS = { etcd: 10_000, consul: 15_000 }

/** A new process that leads so many names. */
function campaign(store: ModelStore, count: number, ttl: number, prefix = 'job') {
  const lockOf = store.connect()
  const terms: Term[] = []
  const stop = new AbortController()
  const outcomes = Array.from({ length: count }, (_, n) => {
    const lock = lockOf({ name: `${prefix}-${n}`, ttl })
    const led = lead(
      { lock, clock: store.time, signal: AbortSignal.any([stop.signal]), random: () => 0.5 },
      async (term) => {
        terms.push(term)
        if (!term.signal.aborted) await once(term.signal, 'abort')
      },
    )
    return outcomeOf(led)
  })
  return { terms, stop, outcomes, countEnded: () => terms.filter(({ signal }) => signal.aborted).length }
}

for (const kind of STORE_KINDS) {
  const ttl = DEFAULT_TTL_MS[kind]

  for (const oddTtl of [2_900, 10_999])
    test(`${kind}: a leader that is cut off stops before its successor starts, with a ttl of ${oddTtl}`, async (t) => {
      const store = new ModelStore(t, kind)
      const first = campaign(store, 1, oddTtl)
      await store.time.until(() => first.terms.length === 1)
      store.requestDelayOf = ({ path }) => (/keepalive|revoke|renew\/s1$/.test(path) ? SILENCE_MS : 0)
      const second = campaign(store, 1, oddTtl)
      await store.time.until(() => second.terms.length + first.terms.length === 2)
      assert.ok(first.terms[0].signal.aborted)
    })

  for (const seed of [1, 2, 3, 4])
    test(`${kind}: terms follow each other with all their writes, in the order of responses ${seed}`, async (t) => {
      const store = new ModelStore(t, kind)
      const random = new SeededRandom(seed)
      const oddTtl = 2_001 + random.below(998)
      store.requestDelayOf = store.responseDelayOf = () => random.below(Math.floor(oddTtl / 7))
      const steps: string[] = []
      const tokens: bigint[] = []
      const work = ({ token, write }: Term) => {
        tokens.push(token)
        steps.push('start')
        // The work does not await its writes.
        for (const value of ['1', '2', '3'])
          write({ key: value }).then(
            () => steps.push(value),
            () => steps.push('lost'),
          )
      }
      const candidacy = {
        clock: store.time,
        signal: new AbortController().signal,
        random: () => random.next(),
      }
      const leads = [1, 2, 3].map(() => lead({ ...candidacy, lock: store.connect()({ ttl: oddTtl }) }, work))
      await store.time.settled(Promise.all(leads))
      assert.deepEqual(
        steps,
        leads.flatMap(() => ['start', '1', '2', '3']),
      )
      assert.ok(tokens[0] < tokens[1] && tokens[1] < tokens[2], tokens.join())
    })

  for (const [step, silent, waitMs] of [
    ['its first request', /./, 0],
    ['the read of the lock', /range|v1\/kv/, 0],
    ['the start of its session', /grant|create/, 0],
    // The request times out after a third of the ttl. In Consul, the release is such a request too.
    ['the lock', /txn/, kind === 'etcd' ? 3_000 : 6_000],
  ] as const)
    test(`${kind}: 40 candidates give up after ${waitMs} ms if each waits for ${step}`, async (t) => {
      const store = new ModelStore(t, kind)
      store.responseDelayOf = ({ path }) => (silent.test(path) ? SILENCE_MS : 0)
      const { stop, outcomes } = campaign(store, 40, 9_000)
      await store.time.advance(100)
      stop.abort('enough')
      await store.time.advance(waitMs)
      assert.deepEqual(new Set(outcomes.map(({ result }) => result)), new Set(['enough']))
    })

  test(`${kind}: 300 names are led while each response takes 500 ms, and last while writes take 1.5 s`, async (t) => {
    const store = new ModelStore(t, kind)
    store.responseDelayOf = () => 500
    const { terms, countEnded } = campaign(store, 300, ttl)
    await store.time.until(() => terms.length === 300)
    t.diagnostic(`after ${store.time.elapsed} ms`)
    assert.ok(store.time.elapsed < (kind === 'etcd' ? 4_000 : 13_000))
    store.responseDelayOf = ({ path }) => (path.endsWith('txn') ? 1_500 : 0)
    await store.time.settled(Promise.all(terms.map(({ write }) => write({ key: 'value' }))))
    assert.equal(countEnded(), 0)
    t.diagnostic(`${store.http.mostConnections} connections`)
    if (kind === 'consul') assert.ok(store.http.mostConnections <= 100)
  })
}

test('beyond its capacity, a process keeps its terms, warns, and takes the other names later', async (t) => {
  const store = new ModelStore(t, 'consul')
  store.responseDelayOf = () => 3_000
  const { terms, countEnded } = campaign(store, 260, 15_000)
  await store.time.advance(80_000)
  t.diagnostic(`${terms.length} terms`)
  assert.equal(countEnded(), 0)
  assert.ok(terms.length > 100 && terms.length < 260)
  assert.match(store.log.lines.join('\n'), /consul responds too slowly/)
  store.responseDelayOf = () => 1
  await store.time.until(() => terms.length === 260)
})

test('slow writes leave the connections of Consul to the other processes of a host', async (t) => {
  const store = new ModelStore(t, 'consul')
  const { terms } = campaign(store, 80, 15_000)
  await store.time.until(() => terms.length === 80)
  store.responseDelayOf = ({ path }) => (path.endsWith('txn') ? 1_500 : 0)
  store.requests.length = 0
  const writes = terms.map(({ write }) => write({ key: 'value' }))
  await store.time.advance(2_900)
  assert.equal(store.requestsTo(/txn/).length, 2 * 16)
  await store.time.settled(Promise.all(writes))
})

test('six processes take and release 50 names each with few connections to a slow Consul', async (t) => {
  const store = new ModelStore(t, 'consul')
  store.responseDelayOf = () => 500
  const processes = [...'abcdef'].map((prefix) => campaign(store, 50, 15_000, prefix))
  await store.time.until(() => processes.every(({ terms }) => terms.length === 50))
  await store.time.advance(5_000)
  for (const { stop } of processes) stop.abort()
  const outcomes = processes.flatMap(({ outcomes }) => outcomes)
  await store.time.until(() => outcomes.every(({ state }) => state === 'resolved'))
  assert.ok(store.http.mostConnections <= 6 * 20, `${store.http.mostConnections} connections`)
})

test('releases get 16 connections, however slow Consul is', async (t) => {
  const store = new ModelStore(t, 'consul')
  const { terms, stop } = campaign(store, 80, 15_000)
  await store.time.until(() => terms.length === 80)
  store.responseDelayOf = () => 1_500
  store.requests.length = 0
  stop.abort()
  await store.time.advance(2_900)
  assert.equal(store.requests.length, 2 * 16)
})

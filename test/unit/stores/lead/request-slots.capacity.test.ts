/** Hundreds of names in virtual time, with stores that are limited by their throughput or by their latency. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import { ETCD_LIMITS } from '../../../../src/stores/etcd/etcd-client.ts'
import { lead } from '../../../../src/stores/lead/lead.ts'
import type { Lock, Queueing } from '../../../../src/stores/lead/lock.ts'
import { RequestSlots } from '../../../../src/stores/lead/request-slots.ts'
import type { Term } from '../../../../src/stores/lead/term.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { VirtualTime } from '../virtual-time.ts'

const ttl = 10_000
const timeout = ttl / 3

interface Load {
  names: number
  /** The store serves one request after another, even one that has timed out. */
  perSecond: number
  servers?: 3
  writeIntervalMs?: number
  /** The average. It varies by a fifth. */
  latencyMs?: number
  latencyFromMs?: number
}

/** Returns all terms of 35 s. */
async function play(t: TestContext, load: Load): Promise<Term[]> {
  const { names, perSecond, servers, writeIntervalMs = 3_600_000, latencyMs = 0, latencyFromMs = 0 } = load
  const [time, random] = [new VirtualTime(t), new SeededRandom(1)]
  const attempts = servers === 3 ? [1 / 2, 1 / 4, 1 / 4] : [1]
  const slots = new RequestSlots(ETCD_LIMITS, attempts[0], () => undefined)
  let idleAt = 0
  const ask = (queueing?: Queueing) =>
    slots.run({ path: '/', timeout, queueing }, async (onWritten) => {
      for (const fraction of attempts) {
        onWritten()
        idleAt = Math.max(idleAt, time.elapsed) + 1_000 / perSecond
        const latency = time.elapsed < latencyFromMs ? 0 : latencyMs * (0.8 + 0.4 * random.next())
        const responseMs = idleAt - time.elapsed + latency
        await time.sleep(Math.min(responseMs, fraction * timeout))
        if (responseMs <= fraction * timeout) return
      }
      throw new StoreUnavailable('store', [])
    })
  const lock: Lock = {
    name: 'job',
    ttl,
    open: (queueing) => ask(queueing).then(() => 'session'),
    renew: (_session, queueing) => ask(queueing).then(() => 'renewed'),
    take: (session) => ask({ kind: 'take' }).then(() => ({ session, token: 1n, version: 0n })),
    write: (holding) => ask().then(() => holding),
    isHeld: (_session, queueing) => ask(queueing).then(() => true),
    close: () => ask(),
    whenFree: () => ask(),
  }
  const terms: Term[] = []
  const work = async (term: Term) => {
    terms.push(term)
    for (;;) await time.sleep(writeIntervalMs, term.signal).then(() => term.write({ key: 'value' }))
  }
  for (let n = 0; n < names; n++)
    void lead({ lock, clock: time, signal: new AbortController().signal, random: () => random.next() }, work)
  await time.advance(35_000)
  return terms
}

const CASES: readonly [Load, minTerms: number][] = [
  [{ names: 300, perSecond: 50 }, 150],
  [{ names: 300, perSecond: 50, latencyMs: 500 }, 150],
  [{ names: 300, perSecond: 120, servers: 3 }, 300],
  [{ names: 200, perSecond: 100, servers: 3, writeIntervalMs: 2_000 }, 200],
  [{ names: 300, perSecond: 2_000, servers: 3, latencyMs: 1_000 }, 300],
  [{ names: 300, perSecond: 2_000, latencyMs: 2_000 }, 300],
  [{ names: 300, perSecond: 2_000, latencyMs: 1_500, latencyFromMs: 5_000 }, 300],
]

for (const [load, minTerms] of CASES)
  test(`at least ${minTerms} terms begin, and none ends: ${JSON.stringify(load)}`, async (t) => {
    const terms = await play(t, load)
    t.diagnostic(`${terms.length} terms`)
    assert.equal(terms.filter(({ signal }) => signal.aborted).length, 0)
    assert.ok(terms.length >= minTerms)
  })

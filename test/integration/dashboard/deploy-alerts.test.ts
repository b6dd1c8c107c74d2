/** A deploy in which every call succeeds raises none of the manual's alerts, on any member. */

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { deferred } from '../../../src/util/deferred.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { withoutProgram } from '../../support/tools.ts'
import { PATIENT } from '../links/members.ts'
import { ALERTS, type Expectation, evaluate, scraperOf } from './alerts.ts'

const WORKER = { role: 'worker' }
const KEYS = Array.from({ length: 100 }, (_, i) => `user:${i}`)

/** Two callers and their workers. Each running member is scraped as an instance of its own. */
async function deployment(t: TestContext) {
  const scrapers = new Map<Cluster, () => Promise<string>>()
  const scrapes: string[] = []
  const start = async (nodeName: string, options?: ClusterOptions) => {
    const cluster = await tolerantMember(t, { nodeName, ...options })
    const others = [...scrapers.keys()]
    if (others.length > 0) await cluster.join(others.map(addressOf))
    scrapers.set(cluster, await scraperOf(cluster))
    return cluster
  }
  const callers = [await start('web-1'), await start('web-2')]
  const startWorker = async (name: string, work: () => unknown) => {
    const worker = await start(name, { tags: WORKER, ready: false })
    worker.subscribe('work', work, { concurrency: 1 })
    await worker.setReady()
    await Promise.all(callers.map((caller) => caller.waitFor({ name, ready: true }, 1)))
    return worker
  }
  const scrapeAll = async () => {
    const texts = [...scrapers].map(async ([cluster, scrape]) => {
      // The registry shows a new metric from its second scrape.
      await scrape()
      return (await scrape()).replaceAll(
        /^(\w+)(?:\{(.*)\})? /gm,
        `$1{instance="${cluster.localMember().name}",$2} `,
      )
    })
    scrapes.push((await Promise.all(texts)).join('\n'))
  }
  const assertNoAlert = async (drained: Cluster) => {
    await scrapeAll()
    scrapers.delete(drained)
    await drained.shutdown()
    await scrapeAll()
    evaluate(t, scrapes, [
      [scrapes.length - 1, `folkmoot_links_requests_sent_total >= ${KEYS.length}`, true],
      ...scrapes.flatMap((_, minute) => ALERTS.map(({ expr }): Expectation => [minute, expr, false])),
    ])
  }
  return { callers, start, startWorker, scrapeAll, assertNoAlert }
}

describe('the alerts of the manual', { skip: withoutProgram('promtool') }, () => {
  for (const [name, send] of Object.entries<(caller: Cluster, key: string) => Promise<unknown>>({
    'recalled calls': (caller, key) => caller.requestOwner(key, 'work', '', { ...PATIENT, tags: WORKER }),
    'refused offers of jobs': (caller) => caller.requestAny('work', '', { ...PATIENT, tags: WORKER }),
  }))
    test(`a deploy with ${name} raises no alert`, async (t) => {
      const { callers, startWorker, scrapeAll, assertNoAlert } = await deployment(t)
      const gate = deferred()
      let started = 0
      const work = () => ++started && gate.promise
      const old = await startWorker('old', work)
      await scrapeAll()
      const calls = callers.flatMap((caller) => KEYS.map((key) => send(caller, key)))
      await eventually('the old worker is busy', () => started === 1)
      await startWorker('new', work)
      await scrapeAll()
      const until = () => scrapeAll().finally(gate.resolve)
      const [{ how }] = await Promise.all([old.drain({ until, deadline: PATIENT.timeout }), ...calls])
      assert.equal(how, 'done')
      assert.equal(started, calls.length)
      await assertNoAlert(old)
    })

  test('a deploy with retries of requestOwner() raises no alert', async (t) => {
    const { start, startWorker, scrapeAll, assertNoAlert } = await deployment(t)
    const old = await startWorker('old', () => 'old')
    const next = await start('new', { tags: WORKER, ready: false })
    next.subscribe('work', () => 'new')
    await scrapeAll()
    const until = async () => {
      // The new worker calls, since it is sure to see its own readiness before the attempts run out.
      const calls = KEYS.map((key) => next.requestOwner(key, 'work', '', { ...PATIENT, tags: WORKER }))
      await Promise.all([next.setReady(), ...calls])
    }
    assert.equal((await old.drain({ until, deadline: PATIENT.timeout })).how, 'done')
    assert.ok((await next.stats()).links['links.requests.sent'] >= 2 * KEYS.length)
    await assertNoAlert(old)
  })
})

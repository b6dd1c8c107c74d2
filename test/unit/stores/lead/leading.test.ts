/** What `drain()` and `leave()` wait for when their process leads, in virtual time. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import { simulate } from '../../../../src/simulator/process/index.ts'
import { Leads } from '../../../../src/stores/lead/leading.ts'
import type { Lock } from '../../../../src/stores/lead/lock.ts'
import type { Term } from '../../../../src/stores/lead/term.ts'
import { handleSignals } from '../../../../src/system/signals.ts'

const ttl = 600_000
const RELEASE_MS = 200

function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    setTimeout(resolve, milliseconds)
    signal?.addEventListener('abort', () => reject(signal.reason))
  })
}

/** A lone member, whose leave takes no time, and a store whose releases do. */
async function scene(t: TestContext) {
  const sim = await simulate({
    nodes: 1,
    options: { logger: { debug() {}, info() {}, warn() {}, error() {} } },
  })
  t.after(() => sim.end())
  const held = new Set<string>()
  const lockOf = (name: string): Lock => ({
    name,
    ttl,
    open: async () => 'session',
    renew: async () => 'renewed',
    async take(session) {
      held.add(name)
      return { session, token: 1n, version: 0n }
    },
    write: async (holding) => holding,
    close: () => sleep(RELEASE_MS).then(() => void held.delete(name)),
    async whenFree(signal) {
      while (held.has(name)) await sleep(100, signal)
    },
  })
  const leads = new Leads({
    lockOf,
    termOf: (term) => term,
    ttl: { min: ttl, max: ttl, usual: ttl },
    clock: { now: () => Date.now(), sleep },
    random: () => 0,
    logger: undefined,
  })
  const lead: typeof leads.lead = (...call) => {
    const led = leads.lead(...call)
    led.catch(() => undefined)
    return led
  }
  /** The virtual time that a call takes. */
  const timeOf = async (call: () => Promise<unknown>) => {
    const from = Date.now()
    await sim.settled(call())
    return Date.now() - from
  }
  return { sim, cluster: sim.nodes[0].cluster, held, leads, lead, timeOf }
}

const stopsAfter =
  (milliseconds: number) =>
  async ({ signal }: Term) => {
    await once(signal, 'abort')
    await sleep(milliseconds)
  }

const ignoresSignal = () => new Promise<void>(() => undefined)

describe('drain()', () => {
  for (const binding of ['the option cluster', 'endWith() before lead()', 'endWith() after lead()'])
    test(`waits for the work and the release, with ${binding}`, async (t) => {
      const { sim, cluster, held, leads, lead } = await scene(t)
      if (binding === 'endWith() before lead()') leads.endWith(cluster)
      void lead('job', stopsAfter(6_000), binding === 'the option cluster' ? { cluster } : {})
      await sim.until(() => held.size === 1, '1s')
      if (binding === 'endWith() after lead()') leads.endWith(cluster)
      const { how } = await sim.settled(cluster.drain())
      assert.deepEqual({ how, held: [...held] }, { how: 'done', held: [] })
    })

  test('leaves only after the release, since a leave ends the sessions of a Consul node', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('job', stopsAfter(6_000), { cluster })
    await sim.until(() => held.size === 1, '1s')
    void cluster.drain()
    await sim.until(() => cluster.state !== 'alive', '1m')
    assert.equal(held.size, 0)
  })

  test('ends with deadline if the work ignores its signal', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('job', ignoresSignal, { cluster })
    await sim.until(() => held.size === 1, '1s')
    assert.equal((await sim.settled(cluster.drain({ deadline: 5_000 }))).how, 'deadline')
  })

  test('does not wait for a job that is independent of the member', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('job', ignoresSignal)
    await sim.until(() => held.size === 1, '1s')
    assert.equal((await sim.settled(cluster.drain())).how, 'done')
  })

  test('does not wait for a lock that another process holds', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    held.add('job')
    void lead('job', ignoresSignal, { cluster })
    assert.equal((await sim.settled(cluster.drain())).how, 'done')
  })

  test('does not wait for the job that awaits it', async (t) => {
    const { sim, cluster, lead } = await scene(t)
    const led = lead('job', () => sleep(10).then(() => cluster.drain()), { cluster })
    assert.equal((await sim.settled(led)).how, 'done')
  })

  test('stops waiting for a job that begins to await it', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('job', (term) => stopsAfter(6_000)(term).then(() => cluster.drain()), { cluster })
    await sim.until(() => held.size === 1, '1s')
    assert.equal((await sim.settled(cluster.drain())).how, 'done')
  })

  test('stops waiting for a job that awaits close() of handleSignals()', async (t) => {
    const { sim, cluster, held, lead, timeOf } = await scene(t)
    const { close } = handleSignals(cluster, { signals: [] })
    void lead('job', (term) => stopsAfter(1_000)(term).then(close), { cluster })
    await sim.until(() => held.size === 1, '1s')
    assert.ok((await timeOf(close)) < 5_000)
  })

  test('does not wait for a job whose inner job awaits it', async (t) => {
    const { sim, cluster, lead } = await scene(t)
    const led = lead('outer', () => lead('inner', () => cluster.drain(), { cluster }), { cluster })
    assert.equal((await sim.settled(led)).how, 'done')
  })

  test('waits for the other jobs when one awaits it', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('other', stopsAfter(6_000), { cluster })
    await sim.until(() => held.size === 1, '1s')
    const led = lead('job', () => cluster.drain().then(() => [...held]), { cluster })
    assert.deepEqual(await sim.settled(led), ['job'])
  })

  test('waits for the release of a job that starts it and returns', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    const heldAfterDrain = new Promise((resolve) => {
      void lead('job', () => void cluster.drain().then(() => resolve([...held])), { cluster })
    })
    assert.deepEqual(await sim.settled(heldAfterDrain), [])
  })
})

describe('leave()', () => {
  test('waits for the release of a job that stops soon', async (t) => {
    const { sim, cluster, held, lead } = await scene(t)
    void lead('job', stopsAfter(100), { cluster })
    await sim.until(() => held.size === 1, '1s')
    await sim.settled(cluster.leave())
    assert.equal(held.size, 0)
  })

  test('waits 3 s for a job that ignores its signal', async (t) => {
    const { sim, cluster, held, lead, timeOf } = await scene(t)
    void lead('job', ignoresSignal, { cluster })
    await sim.until(() => held.size === 1, '1s')
    assert.equal(Math.round((await timeOf(() => cluster.leave())) / 1_000), 3)
  })

  test('does not wait for the job that awaits it', async (t) => {
    const { cluster, lead, timeOf } = await scene(t)
    assert.ok((await timeOf(() => lead('job', () => cluster.leave(), { cluster }))) < 1_000)
  })

  test('does not wait for the job that awaits it after another job has ended', async (t) => {
    const { cluster, lead, timeOf } = await scene(t)
    const other = lead('other', () => sleep(100), { cluster })
    assert.ok((await timeOf(() => lead('job', () => other.then(() => cluster.leave()), { cluster }))) < 1_000)
  })

  test('stops waiting at the shutdown', async (t) => {
    const { sim, cluster, held, lead, timeOf } = await scene(t)
    void lead('job', ignoresSignal, { cluster })
    await sim.until(() => held.size === 1, '1s')
    const left = cluster.leave()
    await sim.until(() => cluster.state === 'left', '1s')
    assert.ok((await timeOf(() => Promise.all([left, cluster.shutdown()]))) < 1_000)
  })
})

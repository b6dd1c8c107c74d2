/** Many alarms at once: they flood nothing, and neither a burst nor slow alarms delay the others. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { countOf, keysOf, sleep } from './scene.ts'
import { importAlarms } from './stored.ts'

const HOUR_MS = 3_600_000

/** What an alarm does. It can return the time of the next one. */
type Work = (key: string, at: number) => Promise<unknown> | undefined

/** One holder with the kinds `trials` and `rooms`. */
async function startAlarms(t: TestContext, isStored: boolean, work: Work) {
  const storage = memoryStorage()
  /** By key: how late each run has begun. */
  const delays = new Map<string, number[]>()
  const counts = { runs: 0, ended: 0 }
  const { scene, sim, of, all } = await startApplication(t, 1, (cluster) => {
    cluster.on('handler-failed', () => undefined)
    const define = (name: string) =>
      objects(cluster, name, {
        storage: isStored ? storage : undefined,
        idleTimeout: 1_000,
        initial: { at: 0 },
        methods: { set: (timer, at: number) => (timer.at = at), isOver: ({ at }) => at === 0 },
        alarmAt: ({ at }) => at || undefined,
        async alarm(timer) {
          counts.runs += 1
          delays.set(this.key, [...(delays.get(this.key) ?? []), Date.now() - timer.at])
          timer.at = Number((await work(this.key, timer.at)) ?? 0)
          counts.ended += 1
        },
      })
    return { trials: define('trials'), rooms: define('rooms') }
  })
  const start = Date.now() + 5_300
  return {
    scene,
    sim,
    storage,
    counts,
    start,
    async plan(kind: 'trials' | 'rooms', keys: readonly string[], offsetOf = (_index: number) => 0) {
      await all(keys, (key, i) =>
        of(sim.nodes[0])
          [kind].get(key)
          .set(start + offsetOf(i)),
      )
    },
    areOver: (keys: readonly string[]) => all(keys, (key) => of(sim.nodes[0]).trials.get(key).isOver()),
    /** The greatest delay of these alarms. Infinite if one has not begun. */
    latest: (keys: readonly string[]): number =>
      keys.flatMap((key) => delays.get(key) ?? Number.POSITIVE_INFINITY).reduce((a, b) => Math.max(a, b)),
  }
}

/** A service that works on so many requests at a time, in their order. Its client gives up after 5 s. */
function serviceWith(places: number, milliseconds: number): () => Promise<void> {
  const freeAt = new Array<number>(places).fill(0)
  let requests = 0
  return async () => {
    const place = requests++ % places
    freeAt[place] = Math.max(freeAt[place], Date.now()) + milliseconds
    const wait = freeAt[place] - Date.now()
    await sleep(Math.min(wait, 5_000))
    if (wait > 5_000) throw new Error('the service has not responded')
  }
}

for (const isStored of [false, true]) {
  const mode = isStored ? 'with a storage' : 'in memory'

  test(`${mode}, 2,000 alarms at once overload no service, and delay no other kind`, async (t) => {
    const request = serviceWith(10, 150)
    const alarms = await startAlarms(t, isStored, (key) => (key.startsWith('체험') ? request() : undefined))
    const { sim, counts } = alarms
    const rooms = keysOf(30)
    await alarms.plan('trials', keysOf(2_000, '체험'))
    await alarms.plan('rooms', rooms, (i) => i * 1_000)
    // The service needs 30 s for them.
    await sim.advance(alarms.start + 33_000 - Date.now())
    assert.deepEqual(counts, { runs: 2_030, ended: 2_030 })
    assert.ok(alarms.latest(rooms) < 1_000, `${alarms.latest(rooms)} ms`)
  })

  test(`${mode}, 1,000 alarms with a webhook of 1 s begin within 4 s`, async (t) => {
    const alarms = await startAlarms(t, isStored, () => sleep(1_000))
    const auctions = keysOf(1_000)
    await alarms.plan('trials', auctions)
    await alarms.sim.until(() => alarms.counts.ended === auctions.length)
    assert.ok(alarms.latest(auctions) < 4_000, `${alarms.latest(auctions)} ms`)
  })

  test(`${mode}, no call overtakes the due alarm of its object in a burst`, async (t) => {
    const alarms = await startAlarms(t, isStored, () => sleep(1_000))
    const auctions = keysOf(1_000)
    await alarms.plan('trials', auctions)
    await alarms.sim.advance(alarms.start + 500 - Date.now())
    assert.ok(alarms.counts.runs < auctions.length / 2)
    assert.equal(countOf(await alarms.areOver(auctions), false), 0)
    await alarms.sim.advance('10s')
    assert.deepEqual(alarms.counts, { runs: 1_000, ended: 1_000 })
  })

  test(`${mode}, 5,000 rooms that tick each second are punctual`, async (t) => {
    const alarms = await startAlarms(t, isStored, (_, at) => sleep(50).then(() => at + 1_000))
    const rooms = keysOf(5_000)
    await alarms.plan('rooms', rooms, (i) => i % 1_000)
    await alarms.sim.advance(alarms.start + 3_100 - Date.now())
    assert.ok(alarms.counts.ended >= 3 * rooms.length, `${alarms.counts.ended} ticks`)
    assert.ok(alarms.latest(rooms) < 500, `${alarms.latest(rooms)} ms`)
  })

  test(`${mode}, alarms that hang delay no others of their kind`, async (t) => {
    const hang = (): Promise<void> => sleep(5_000).then(() => Promise.reject(new Error('timeout')))
    const alarms = await startAlarms(t, isStored, (key) => (key.startsWith('hung') ? hang() : undefined))
    const quick = keysOf(750)
    await alarms.plan('trials', keysOf(750, 'hung'), (i) => i * 20)
    await alarms.plan('trials', quick, (i) => i * 20 + 10)
    await alarms.sim.advance(alarms.start + 17_000 - Date.now())
    assert.ok(alarms.latest(quick) < 1_000, `${alarms.latest(quick)} ms`)
  })
}

test('the last holder runs the due alarms of its states in memory before it ends', async (t) => {
  const { scene, sim, start, counts, plan } = await startAlarms(t, false, () => sleep(1_000))
  await plan('trials', keysOf(1_000))
  await sim.advance(start + 100 - Date.now())
  await scene.stop(sim.nodes[0])
  assert.deepEqual(counts, { runs: 1_000, ended: 1_000 })
})

test('of 20,000 overdue alarms, the slow ones delay no others', async (t) => {
  const { sim, storage, counts } = await startAlarms(t, true, (key) =>
    key.endsWith('00') ? sleep(3_000) : undefined,
  )
  await sim.settled(importAlarms(storage, keysOf(20_000), Date.now() - HOUR_MS, 'trials'))
  await sim.until(() => counts.ended === 20_000, '20s')
  assert.equal(counts.runs, 20_000)
})

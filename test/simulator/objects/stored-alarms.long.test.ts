/** The poll for stored alarms, with many kinds, a backlog, and alarms that fail. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import { keysOf, Scene, sleep } from './scene.ts'
import { importAlarms, startStored, type Timed, type TimedOptions, timedOptions } from './stored.ts'

const HOUR_MS = 3_600_000

test('a backlog runs at the pace of its service, and a new alarm does not wait for its end', async (t) => {
  const backlog = keysOf(4_000, 'old')
  const delays = new Map<string, number>()
  let [running, mostRunning] = [0, 0]
  // The service ends one request every 5 ms, so the backlog takes 20 s.
  let service: Promise<unknown> = Promise.resolve()
  const { scene, sim, storage, holders } = await startStored(t, 1, 0, {
    idleTimeout: 1_000,
    async alarm(timed) {
      delays.set(this.key, Date.now() - Number(timed.at))
      mostRunning = Math.max(mostRunning, ++running)
      service = service.then(() => sleep(5))
      await service
      running -= 1
      delete timed.at
    },
  })
  await sim.settled(importAlarms(storage, backlog, Date.now() - HOUR_MS))
  await sim.until(() => delays.size > 0)
  await sim.settled(importAlarms(storage, ['closed'], Date.now() + 5_000))
  await scene.callAll(holders[0], ['open'], Date.now() + 1_000)
  await sim.until(() => delays.has('closed') && delays.has('open'))
  assert.ok(delays.size < backlog.length / 2)
  // It waits for at most one group of the poll, which has 100 keys.
  for (const key of ['closed', 'open'])
    assert.ok(Number(delays.get(key)) <= 500, `${key}: ${delays.get(key)}`)
  await sim.until(() => delays.size === backlog.length + 2, '30s')
  // The window has 128 places, plus the 200 alarms of a second.
  assert.ok(mostRunning <= 330, `${mostRunning} ran at once`)
  assert.equal(await scene.metric('objects.alarms'), backlog.length + 2)
})

test('50 kinds share one poll', async (t) => {
  const memory = memoryStorage()
  const names = keysOf(50, 'kind-')
  const rung: string[] = []
  let polls = 0
  const storage: ObjectStorage = {
    ...memory,
    due(...args) {
      polls += 1
      return memory.due(...args)
    },
  }
  const sim = await simulate({
    nodes: 1,
    program(cluster) {
      for (const name of names) {
        const alarm = (timed: Timed) => rung.push(name) && delete timed.at
        objects(cluster, name, timedOptions(storage, { alarm }))
      }
    },
  })
  t.after(() => sim.end())
  await sim.settled(Promise.all(names.map((name) => importAlarms(memory, ['a'], Date.now() + 5_000, name))))
  polls = 0
  await sim.advance('20s')
  // One a second, and one in 5 s for the backlog.
  assert.ok(polls <= 25, `${polls} polls`)
  assert.deepEqual(rung.toSorted(), names.toSorted())
})

const fail = (): never => assert.fail('on purpose')

/** Each calls `attempt`, and fails if that returns true. */
const FAILURES: Record<string, (attempt: () => boolean) => Partial<TimedOptions>> = {
  'an alarm that throws': (attempt) => ({
    alarm: (timed) => (attempt() ? ++timed.count && fail() : delete timed.at),
  }),
  'an alarm that stays due': (attempt) => ({ alarm: (timed) => attempt() || delete timed.at }),
  'an alarm whose state the storage refuses': (attempt) => ({
    alarm: (timed) => delete timed.at && Object.assign(timed, { count: attempt() ? -1 : 0 }),
  }),
  'an open that throws': (attempt) => ({ open: ({ state }) => (attempt() ? fail() : (state ?? fail())) }),
}

for (const [name, optionsOf] of Object.entries(FAILURES))
  test(`${name} is reported, and repeated with pauses that grow to 10 minutes`, async (t) => {
    const memory = memoryStorage()
    const storage: ObjectStorage = {
      ...memory,
      write: async (kind, changes, version) =>
        changes.some(({ state }) => String(state).includes('-1'))
          ? changes.map(() => new Error('a count cannot be negative'))
          : memory.write(kind, changes, version),
    }
    const attempts: number[] = []
    let isFailing = true
    const options = timedOptions(
      storage,
      optionsOf(() => attempts.push(Date.now()) > 0 && isFailing),
    )
    const scene = await Scene.start<Timed, Timed>(t, 1, () => options)
    const { sim } = scene
    await sim.settled(importAlarms(memory, ['방'], Date.now()))
    await sim.advance('1h')
    const pauses = attempts.slice(1).map((time, i) => time - attempts[i])
    assert.ok(pauses[0] >= 1_000 && pauses[0] <= 3_100, `${pauses.slice(0, 20)}`)
    assert.ok(pauses.length >= 12 && pauses.length <= 22, `${pauses.length}: ${pauses.slice(0, 20)}`)
    for (const pause of pauses.slice(9)) assert.ok(pause >= 300_000 && pause <= 606_000, `${pauses}`)
    scene.assertWarned(/"방"/)
    assert.equal(await scene.metric('objects.overdue-alarms'), 1)

    isFailing = false
    await sim.advance('11m')
    const [row] = await sim.settled(memory.read('counters', ['방'], true))
    assert.deepEqual({ ...row, version: '' }, { version: '', state: '{"count":0}', alarm: undefined })
    assert.equal(await scene.metric('objects.overdue-alarms'), 0)
  })

test('the pause of an alarm that throws outlasts a restart', async (t) => {
  const attempts: number[] = []
  const { sim, storage, holders } = await startStored(t, 1, 0, {
    alarm: () => attempts.push(Date.now()) && fail(),
  })
  await sim.settled(importAlarms(storage, ['방'], Date.now()))
  await sim.until(() => attempts.length === 8, '10m')
  await sim.advance('1s')
  holders[0].kill()
  await holders[0].restart()
  await sim.until(() => attempts.length === 9, '10m')
  assert.ok(attempts[8] - attempts[7] >= 128_000)
})

test('alarms that become due in an outage run once after it, of open and closed objects', async (t) => {
  const rung: string[] = []
  const { scene, sim, storage, holders } = await startStored(t, 2, 0, {
    alarm(timed) {
      rung.push(this.key)
      delete timed.at
    },
  })
  const [open, closed] = [keysOf(10, 'open'), keysOf(10, 'closed')]
  await scene.callAll(holders[0], open, Date.now() + 10_000)
  await sim.settled(importAlarms(storage, closed, Date.now() + 10_000))
  storage.isDown = true
  await sim.advance('1m')
  assert.equal(rung.length, 0)
  storage.isDown = false
  await sim.advance('7s')
  assert.deepEqual(rung.toSorted(), [...closed, ...open])
})

/** The exact times of alarms after a release, which need virtual time. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { KEYS, KIND, type Setup } from './service.ts'
import { MODES, simulateService } from './simulated-service.ts'

interface Trial {
  endsAt?: number
}

const MINUTE_MS = 60_000
/** A stored alarm of a closed object waits for the next poll. */
const MAX_LATENESS_MS = 2_000

/** `lateness` gets the milliseconds by which each alarm has run after the end of its trial. */
function trialsOf(lateness: number[], to?: (old: Trial) => Trial) {
  const initial: Trial = {}
  return (cluster: Cluster, setup: Setup) =>
    objects(cluster, KIND, {
      ...setup,
      initial,
      migrations: to && [{ id: 'first', from: initial, to }],
      methods: { begin: (trial) => (trial.endsAt = Date.now() + MINUTE_MS), read: (trial) => trial.endsAt },
      alarmAt: (trial) => trial.endsAt,
      alarm(trial) {
        lateness.push(Date.now() - Number(trial.endsAt))
        delete trial.endsAt
      },
    })
}

function assertPunctual(lateness: readonly number[], count = KEYS.length): void {
  assert.deepEqual(
    lateness.filter((ms) => !(ms >= 0 && ms <= MAX_LATENESS_MS)),
    [],
  )
  assert.equal(lateness.length, count)
}

for (const mode of MODES)
  describe(mode, () => {
    test('postpones an alarm with its migration, whether a call or the former alarm opens it', async (t) => {
      const lateness: number[] = []
      const { service, sim } = await simulateService(t, mode)
      const first = await service.deploy(trialsOf(lateness))
      await service.all((key) => first.get(key).begin())
      const second = await service.deploy(
        trialsOf(lateness, ({ endsAt = 0 }) => ({ endsAt: endsAt + MINUTE_MS })),
      )
      await service.all((key) => second.get(key).read(), KEYS.slice(10))
      await sim.advance('130s')
      assertPunctual(lateness)
    })

    test('cancels an alarm with its migration', async (t) => {
      const lateness: number[] = []
      const { service, sim } = await simulateService(t, mode)
      const first = await service.deploy(trialsOf(lateness))
      await service.all((key) => first.get(key).begin())
      const second = await service.deploy(trialsOf(lateness, () => ({})))
      await service.all((key) => second.get(key).read(), KEYS.slice(10))
      await sim.advance('70s')
      assert.deepEqual(lateness, [])
    })

    test('keeps the alarm of a newer state through a rollback, and runs it after the next deploy', async (t) => {
      const [inRollback, afterwards]: number[][] = [[], []]
      const newer = trialsOf(afterwards, (old) => old)
      const { service, sim } = await simulateService(t, mode)
      const first = await service.deploy(newer)
      await service.all((key) => first.get(key).begin())
      await service.deploy(trialsOf(inRollback))
      await sim.advance('70s')
      assert.deepEqual(inRollback, [])
      assert.equal(service.log.length, 1, service.log.join('\n'))
      await service.deploy(newer)
      await service.until('all alarms run', () => afterwards.length >= KEYS.length)
      assert.equal(afterwards.length, KEYS.length)
    })

    test('does not postpone an alarm that counts from now, by opening or by filling its state', async (t) => {
      const lateness: number[] = []
      const release = (more: object) => (cluster: Cluster, setup: Setup) =>
        objects(cluster, KIND, {
          ...setup,
          initial: { ...more, touchedAt: 0 },
          methods: { touch: (session) => (session.touchedAt = Date.now()), read: (session) => session },
          alarmAt: () => Date.now() + MINUTE_MS,
          alarm(session) {
            lateness.push(Date.now() - session.touchedAt - MINUTE_MS)
            this.forget()
          },
        })
      const { service, sim } = await simulateService(t, mode)
      const first = await service.deploy(release({}))
      await service.all((key) => first.get(key).touch())
      const second = await service.deploy(release({ theme: 'dark' }))
      for (const _ of [1, 2, 3]) {
        await service.idle()
        await service.all((key) => second.get(key).read())
      }
      await sim.advance('60s')
      assertPunctual(lateness)
    })

    test('waits before each retry of an alarm whose object closes and opens meanwhile', async (t) => {
      const attempts: number[] = []
      const { service, sim } = await simulateService(t, mode)
      const orders = await service.deploy((cluster, setup) =>
        objects(cluster, KIND, {
          ...setup,
          idleTimeout: 1,
          initial: { paidAt: 0 },
          methods: { pay: (order) => (order.paidAt = Date.now()), read: (order) => order.paidAt },
          alarmAt: (order) => order.paidAt,
          alarm() {
            attempts.push(Date.now())
            throw new Error('the mail service is down')
          },
        }),
      )
      await service.run(orders.get('a').pay())
      while (attempts.length < 6) {
        await sim.advance('1500ms')
        await service.run(orders.get('a').read())
      }
      // The pauses are at least 1, 2, 4, 8 and 16 s.
      assert.ok(attempts[5] - attempts[0] >= 31_000, `${attempts}`)
    })

    test('runs the edited alarm after replace, at the time of the edited alarmAt for a new change', async (t) => {
      const rung: string[] = []
      const edition = (text: string, lifetimeMs: number) => (cluster: Cluster, setup: Setup) =>
        objects(cluster, KIND, {
          ...setup,
          replace: true,
          initial: { at: 0 },
          methods: { begin: (timer) => (timer.at = Date.now()) },
          alarmAt: (timer) => timer.at + lifetimeMs,
          alarm() {
            rung.push(`${text} ${this.key}`)
            this.forget()
          },
        })
      const { service } = await simulateService(t, mode)
      await service.run((await service.deploy(edition('first', 20_000))).get('a').begin())
      await service.run(service.evaluate(edition('second', 1_000)).get('b').begin())
      await service.until('both alarms run', () => rung.length >= 2)
      assert.deepEqual(rung.toSorted(), ['second a', 'second b'])
    })
  })

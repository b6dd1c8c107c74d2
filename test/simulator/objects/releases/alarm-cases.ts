/** The alarm of a state whose code or row has changed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { collect, KEYS, KIND, type Setup, type StartService } from './service.ts'

export const HOUR_MS = 3_600_000
const MIN_RETRY_MS = 1_000

/** Each reservation ends after `lifetimeMs`, which adds its key to `ended`. */
export const reservations = (lifetimeMs: number, ended: string[]) => (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial: { reservedAt: 0 },
    methods: { reserve: (seat) => (seat.reservedAt = Date.now()), read: (seat) => seat.reservedAt },
    alarmAt: (seat) => (seat.reservedAt === 0 ? undefined : seat.reservedAt + lifetimeMs),
    alarm(seat) {
      ended.push(this.key)
      seat.reservedAt = 0
    },
  })

export function testAlarms(start: StartService): void {
  test('runs an alarm that a release has made earlier, once its object has opened', async (t) => {
    const ended: string[] = []
    const service = await start(t)
    const first = await service.deploy(reservations(HOUR_MS, ended))
    await service.all((key) => first.get(key).reserve())
    const second = await service.deploy(reservations(3_000, ended))
    await service.all((key) => second.get(key).read())
    await service.until('all reservations end', () => ended.length >= KEYS.length)
    assert.deepEqual(ended.toSorted(), KEYS.toSorted())
  })

  test('opens a state that has an alarm, although the alarmAt of a release throws for it', async (t) => {
    const service = await start(t)
    const first = await service.deploy(reservations(HOUR_MS, []))
    const reservedAt = await service.run(first.get('a').reserve())
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { reservedAt: 0 } as { reservedAt: number; endsAt: Date },
        methods: {
          read: (seat) => seat.reservedAt,
          extend: (seat, endsAt: Date) => (seat.endsAt = endsAt),
        },
        alarmAt: (seat) => seat.endsAt.getTime(),
        alarm: () => assert.fail('it is not due'),
      }),
    )
    assert.equal(await service.run(second.get('a').read()), reservedAt)
    const endsAt = new Date(reservedAt + 2 * HOUR_MS)
    assert.deepEqual(await service.run(second.get('a').extend(endsAt)), endsAt)
  })

  for (const hasMigration of [false, true])
    test(`warns of a new alarmAt that throws for an older state, and serves its key${hasMigration ? ' after a migration' : ''}`, async (t) => {
      const ended: string[] = []
      const cart = {
        initial: { addedAt: [] as Date[], orders: 0 },
        methods: {
          pay: (state: { orders: number }) => ++state.orders,
          orders: (state: { orders: number }) => state.orders,
          add: (state: { addedAt: Date[] }) => state.addedAt.push(new Date()),
        },
      }
      const migration = { id: 'copy', from: cart.initial, to: (old: typeof cart.initial) => ({ ...old }) }
      const migrations = [migration].filter(() => hasMigration)
      const service = await start(t)
      const first = await service.deploy((cluster, setup) => objects(cluster, KIND, { ...setup, ...cart }))
      await service.all((key) => first.get(key).pay())
      const second = await service.deploy((cluster, setup) =>
        objects(cluster, KIND, {
          ...setup,
          ...cart,
          migrations,
          alarmAt: ({ addedAt }) => addedAt[0].getTime(),
          alarm() {
            ended.push(this.key)
            this.forget()
          },
        }),
      )
      await service.expect((key) => second.get(key).orders(), 1)
      assert.match(service.log.join('\n'), /alarmAt has failed for the state of "계정\d+".*getTime/)
      // No change is confirmed without its alarm.
      await assert.rejects(service.run(second.get(KEYS[0]).pay()), { name: 'TypeError' })
      await service.expect((key) => second.get(key).add(), 1)
      await service.until('all carts expire', () => ended.length >= KEYS.length)
      assert.deepEqual(ended.toSorted(), KEYS.toSorted())
    })
}

export function testStoredAlarms(start: StartService): void {
  test('runs an alarm that an edit of its row has made earlier, once its object has opened', async (t) => {
    const ended: string[] = []
    const service = await start(t)
    const seats = await service.deploy(reservations(HOUR_MS, ended))
    await service.store('edited', '{"reservedAt":1}', Date.now() + HOUR_MS)
    await service.store('untouched', `{"reservedAt":${Date.now()}}`, Date.now() + HOUR_MS)
    await service.all((key) => seats.get(key).read(), ['untouched', 'edited'])
    await service.until('a reservation ends', () => ended.length > 0)
    assert.deepEqual(ended, ['edited'])
  })

  test('waits before each retry of an alarm, although a watch opens its object again', async (t) => {
    const attempts: number[] = []
    const service = await start(t)
    const orders = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        open: ({ state }: { state: { paidAt: number; status: string } | undefined }) =>
          state ?? { paidAt: 0, status: 'new' },
        keep: (order) => order,
        methods: { pay: (order) => (order.paidAt = Date.now()), status: (order) => order.status },
        alarmAt: (order) => order.paidAt || undefined,
        alarm(order) {
          order.status = 'sending'
          attempts.push(Date.now())
          throw new Error('the mail service is down')
        },
      }),
    )
    const seen = collect(orders.watch('a').status())
    await service.run(orders.get('a').pay())
    await service.until('three attempts', () => attempts.length >= 3)
    assert.ok(attempts[1] - attempts[0] >= MIN_RETRY_MS, `${attempts}`)
    assert.ok(attempts[2] - attempts[1] >= 2 * MIN_RETRY_MS, `${attempts}`)
    assert.deepEqual(seen, ['new'])
  })
}

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { Auctions, MODES } from './auctions.ts'
import { KEYS, keysOf, never, sleep } from './scene.ts'

const inMs = (milliseconds: number) => new Date(Date.now() + milliseconds)

function assertRungOnce({ alarms }: Auctions<unknown>, keys: readonly string[], maxLateMs: number): void {
  assert.deepEqual(alarms.map(({ key }) => key).sort(), keys.toSorted())
  assert.deepEqual(
    alarms.filter(({ lateMs }) => lateMs < 0 || lateMs > maxLateMs),
    [],
  )
}

for (const mode of MODES)
  describe(mode, () => {
    // A stored alarm first checks its version.
    const promptMs = mode === 'in memory' ? 2 : 10

    test('rings each alarm once and on time, after idleness and a deploy', async (t) => {
      const service = await Auctions.start(t, mode, { idleTimeout: 1_000 })
      await service.all(KEYS, (key) => service.kind.get(key).start(inMs(30_000 + 137 * KEYS.indexOf(key))))
      await service.advance('3s')
      assert.equal(await service.scene.metric('objects.open'), 0)
      await service.deploy()
      await service.advance('40s')
      assertRungOnce(service, KEYS, promptMs)
      assert.ok(
        (await service.all(KEYS, (key) => service.kind.get(key).read())).every(({ isOver }) => isOver),
      )
      assert.deepEqual(
        [await service.scene.metric('objects.alarms'), await service.scene.metric('objects.late-alarms')],
        [30, 0],
      )
    })

    test('rings alarms that are due in the middle of a deploy', async (t) => {
      const service = await Auctions.start(t, mode)
      const keys = keysOf(100)
      await service.all(keys, (key) => service.kind.get(key).start(inMs(100 + 20 * keys.indexOf(key))))
      await service.deploy()
      await service.advance('5s')
      assertRungOnce(service, keys, 1_500)
    })

    test('follows the state: an alarm moves, ends, and is undone with its call', async (t) => {
      const service = await Auctions.start(t, mode, {
        methods: {
          cancel: (auction) => delete auction.endsAt,
          cancelAndThrow: (auction) => delete auction.endsAt && assert.fail('no'),
        },
      })
      const { kind } = service
      await service.all(['earlier', 'later', 'cancelled', 'undone', 'removed'], (key) =>
        kind.get(key).start(inMs(2_000)),
      )
      const calls = [
        kind.get('earlier').start(inMs(500)),
        kind.get('later').start(inMs(9_000)),
        kind.get('cancelled').cancel(),
        kind.get('undone').cancelAndThrow(),
        kind.get('removed').remove(),
      ]
      await service.run(Promise.allSettled(calls))
      await service.advance('20s')
      assert.deepEqual(
        service.alarms.map(({ key }) => key),
        ['earlier', 'undone', 'later'],
      )
      assertRungOnce(service, ['earlier', 'undone', 'later'], promptMs)
    })

    test('takes its turn among the calls, also behind more of them than may wait', async (t) => {
      const service = await Auctions.start(t, mode)
      const stub = service.kind.get('방')
      await service.run(stub.start(inMs(500)))
      await service.all(keysOf(1_025), (key) => stub.add(key === '방0' ? 1_000 : 0))
      await service.advance(100)
      assert.equal(service.alarms.length, 1)
      assert.ok(service.alarms[0].lateMs >= 490)
    })

    test('repeats an alarm that throws with a backoff, undoes it, and names it', async (t) => {
      const times: number[] = []
      let isDown = true
      const service = await Auctions.start(
        t,
        mode,
        {
          idleTimeout: 1_000,
          alarm(auction) {
            times.push(Date.now())
            auction.isOver = true
            if (isDown) throw new Error('메일 서버 오류')
          },
        },
        1,
      )
      const { kind, scene } = service
      const doctor = async () =>
        (await service.run(diagnose(service.holders[0].cluster, Date.now)))
          .filter(({ about }) => about === 'objects')
          .map(({ text }) => text)
          .join()
      await service.run(kind.get('방').start(inMs(0)))
      // A change does not bring the next attempt forward.
      while (times.length < 6)
        await service.run(
          kind
            .get('방')
            .add()
            .then(() => sleep(700)),
        )
      for (const [i, time] of times.slice(1).entries())
        assert.ok(
          time - times[i] >= 1_000 * 2 ** i && time - times[i] <= 2_000 * 2 ** i + 20,
          `${i}: ${time - times[i]}`,
        )
      assert.equal((await service.run(kind.get('방').read())).isOver, undefined)
      scene.assertWarned(/alarm of "방" has failed: 메일 서버 오류/)
      assert.match(await doctor(), /the alarm of "방" keeps failing: 메일 서버 오류/)
      assert.deepEqual(
        [await scene.metric('objects.overdue-alarms'), await scene.metric('objects.failures', 'alarm')],
        [1, 6],
      )
      isDown = false
      await service.advance('70s')
      assert.deepEqual([times.length, await scene.metric('objects.overdue-alarms')], [7, 0])
      assert.doesNotMatch(await doctor(), /alarm/)
    })

    test('reports an alarm that leaves itself due, and goes on with one that changes the state', async (t) => {
      const runs: string[] = []
      const service = await Auctions.start(t, mode, {
        alarmAt: ({ top }) => (top > 0 ? 0 : undefined),
        alarm(auction) {
          runs.push(this.key)
          if (this.key === 'outbox') auction.top -= 1
        },
      })
      await service.all(['outbox', 'stuck'], (key) => service.kind.get(key).bid(5))
      await service.advance(900)
      assert.deepEqual(runs.toSorted(), [...keysOf(5).map(() => 'outbox'), 'stuck'])
      service.scene.assertWarned(/alarm of "stuck" has failed: it has changed nothing/)
      assert.equal(await service.scene.metric('objects.late-alarms'), 0)
    })

    test('repeats an alarm whose time counts from now, and forgets a key in one', async (t) => {
      let runs = 0
      const service = await Auctions.start(t, mode, {
        alarmAt: () => Date.now() + 10_000,
        alarm() {
          if (++runs === 3) this.forget()
        },
      })
      await service.run(service.kind.get('방').add())
      await service.run(service.kind.get('only read').read())
      await service.advance('2m')
      assert.deepEqual([runs, await service.run(service.kind.get('방').top())], [3, 0])
    })

    test('fails the call after which alarmAt returns no time', async (t) => {
      const service = await Auctions.start(t, mode, { alarmAt: ({ note }) => Object(note).at })
      const stub = service.kind.get('방')
      for (const at of ['tomorrow', Number.NaN, -1, 1e18])
        await assert.rejects(service.run(stub.note({ at })), /alarmAt: it must return a Date/)
      assert.deepEqual(await service.run(stub.read()), { top: 0 })
    })

    test('rings in a full table, and beside alarms that hang', async (t) => {
      const rung: string[] = []
      const alarm = function (this: { key: string }, auction: { isOver?: boolean }) {
        auction.isOver = rung.push(this.key) > 0
        return this.key.startsWith('hung') ? never() : undefined
      }
      const service = await Auctions.start(t, mode, { maxObjects: 230, idleTimeout: 1_000, alarm }, 1)
      await service.all(keysOf(200, 'hung'), (key) => service.kind.get(key).start(inMs(5_000)))
      await service.all(KEYS, (key) => service.kind.get(key).start(inMs(10_000)))
      await service.advance('12s')
      assert.equal(rung.length, 230)
      assert.equal(await service.scene.metric('objects.overdue-alarms'), 200)
    })

    test('rings the alarms of healthy holders beside a hung one', async (t) => {
      const service = await Auctions.start(t, mode, { idleTimeout: 1_000 }, 3)
      const { kind, scene } = service
      await service.all(KEYS, (key) => kind.get(key).start(inMs(30_000)))
      await service.advance('3s')
      const [hung] = service.holders
      const kept = (await service.run(hung.cluster.metrics())).find(
        ({ name }) => name === 'folkmoot.objects.kept',
      )
      hung.block()
      await scene.sim.start(1)
      await service.advance('30s')
      assert.equal(service.alarms.length, KEYS.length - Number(Object(kept).values[0].value))
      hung.unblock()
      await service.advance('10s')
      assertRungOnce(service, KEYS, 15_000)
    })
  })

test('lets no alarm, read or watch make an empty copy win after a long outage', async (t) => {
  const service = await Auctions.start(t, 'in memory', {}, 3)
  const { kind, scene } = service
  await service.all(KEYS, (key) => kind.get(key).bid(5))
  const [paused] = service.holders
  paused.pause()
  await scene.untilFailed(paused, scene.nodes[0])
  for (const key of KEYS) void kind.watch(key).top().next()
  for (let i = 0; i < 5; i++)
    await service.all(KEYS, (key) => kind.get(key).read()).then(() => service.advance('30s'))
  paused.resume()
  await service.advance('40s')
  assert.deepEqual(new Set(await service.all(KEYS, (key) => kind.get(key).top())), new Set([5]))
})

test('rings no alarm on a copy that loses after a pause', async (t) => {
  const service = await Auctions.start(t, 'in memory', {}, 3)
  const { kind, scene } = service
  await service.all(KEYS, (key) => kind.get(key).start(inMs(60_000)))
  const [paused] = service.holders
  paused.pause()
  await scene.untilFailed(paused, scene.nodes[0])
  for (const _ of [1, 2, 3]) await service.all(KEYS, (key) => kind.get(key).start(inMs(3_600_000)))
  await service.advance('2m')
  paused.resume()
  await service.advance('40s')
  assert.ok((await scene.metric('objects.duplicates')) > 0)
  assert.deepEqual(service.alarms, [])
})

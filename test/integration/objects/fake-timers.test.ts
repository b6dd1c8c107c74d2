/** Objects in a test that replaces timers and clocks by fakes that stand still. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `방 ${i}`)

for (const end of ['drain', 'shutdown'] as const)
  test(`opens, moves and saves objects until a ${end}, while all timers are fakes`, {
    timeout: 60_000,
  }, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] })
    const database = new Map<string, number>()
    const start = async (nodeName: string, seeds: string[]) => {
      const cluster = await tolerantMember(t, { nodeName, seeds, leavePropagateDelay: 10 })
      const saved = objects(cluster, 'saved', {
        open: ({ key }) => ({ key, count: database.get(key) ?? 0 }),
        handle: (counter) => ++counter.count,
        save: ({ key, count }) => database.set(key, count),
      })
      const kept = objects<{ count: number }, number>(cluster, 'kept', {
        open: ({ state = 0 }) => ({ count: state }),
        handle: (counter) => ++counter.count,
        keep: ({ count }) => count,
      })
      const calls = () =>
        KEYS.flatMap((key) => [saved, kept].map(async (kind) => (await kind.request(key)).json()))
      return { cluster, callAll: async () => new Set(await Promise.all(calls())) }
    }
    const first = await start('first', [])
    assert.deepEqual(await first.callAll(), new Set([1]))
    const second = await start('second', [addressOf(first.cluster)])
    assert.deepEqual(await second.callAll(), new Set([2]))
    assert.equal((await first.cluster.drain()).how, 'done')
    assert.deepEqual(await second.callAll(), new Set([3]))
    await second.cluster[end]()
    assert.deepEqual(database, new Map(KEYS.map((key) => [key, 3])))
  })

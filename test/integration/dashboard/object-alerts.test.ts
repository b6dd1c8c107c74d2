/** The metrics of objects in each kind of trouble, and the alerts of the manual, evaluated by promtool. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { ObjectStorage } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { Database, IN_MEMORY, KEYS, keysOf, never, Scene } from '../../simulator/objects/scene.ts'
import { importAlarms, startStored, type Timed, timedOptions } from '../../simulator/objects/stored.ts'
import { checkPrometheusText, withoutPromtool } from '../../support/promtool.ts'
import { firingAlerts, OBJECT_ALERTS, scraperOf } from './alerts.ts'

const PROBLEMS = OBJECT_ALERTS.map(({ problem }) => problem)

/** Scrapes one process, first at once. */
async function monitor(t: TestContext, { sim }: Scene, node = sim.nodes[0]) {
  const scraper = await sim.settled(scraperOf(node.cluster))
  const scrapes: string[] = []
  /** Resolves with the values of these metrics. */
  const scrape = async (...names: string[]): Promise<number[]> => {
    const text = await sim.settled(scraper())
    scrapes.push(text)
    for (const [line] of text.matchAll(/^folkmoot_objects_.*/gm))
      assert.match(line, /^\w+\{(?:(?:kind="counters"|(?:actor|step|reason)="\w+"),?)+\} \d+$/)
    return names.map((name) =>
      Number(new RegExp(`^folkmoot_objects_${name}.*\\} (\\d+)$`, 'm').exec(text)?.[1]),
    )
  }
  await scrape()
  const assertFiring = (...expected: string[][]): void => {
    checkPrometheusText(
      `${scrapes
        .at(-1)
        ?.match(/^.*folkmoot_objects_.*$/gm)
        ?.join('\n')}\n`,
    )
    const firing = firingAlerts(t, scrapes).map((all) => PROBLEMS.filter((problem) => all.includes(problem)))
    assert.deepEqual(firing, [[], ...expected])
  }
  return { scrape, assertFiring }
}

describe('the alerts of objects', { skip: withoutPromtool }, () => {
  test('stay silent through calls, alarms and a deploy', async (t) => {
    const { scene, sim, holders } = await startStored(t, 2)
    const { scrape, assertFiring } = await monitor(t, scene)
    await scene.callAll(holders[0], KEYS, Date.now() + 20_000)
    await scene.stop(holders[1])
    await scene.callAll(holders[0], KEYS, 'read')
    const [writes] = await scrape('writes')
    await sim.advance('30s')
    assert.deepEqual(await scrape('writes', 'alarms', 'storage_waits'), [
      writes + KEYS.length,
      KEYS.length,
      0,
    ])
    assertFiring([], [])
  })

  test('show an outage of the storage, and the alarm that it has delayed', async (t) => {
    const { scene, sim, storage, holders } = await startStored(t, 1)
    const { scrape, assertFiring } = await monitor(t, scene)
    await scene.callAll(holders[0], ['방'], Date.now() + 1_000)
    storage.isDown = true
    await sim.advance('10s')
    assert.deepEqual(await scrape('storage_down', 'storage_waits', 'overdue_alarms'), [1, 1, 1])
    storage.isDown = false
    await sim.advance('5s')
    assert.deepEqual(await scrape('storage_down', 'overdue_alarms', 'alarms', 'late_alarms'), [0, 0, 1, 1])
    assertFiring(
      ['the storage is unavailable', 'the storage fails or refuses writes', 'alarms fail, or cannot start'],
      ['the storage fails or refuses writes', 'alarms start late'],
    )
  })

  test('show a slow storage', async (t) => {
    const { scene, sim, storage, holders } = await startStored(t, 1)
    const { scrape, assertFiring } = await monitor(t, scene)
    storage.delay = 2_000
    const calls = Promise.all(keysOf(1_001).map((key) => scene.call(holders[0], key)))
    await sim.advance('1s')
    assert.deepEqual(await scrape('storage_waits', 'writes'), [1_001, 0])
    await sim.settled(calls)
    assert.deepEqual(await scrape('storage_waits', 'writes'), [0, 1_001])
    assertFiring(['the storage falls behind'], [])
  })

  test('show stale copies, and the first write that is refused', async (t) => {
    const memory = memoryStorage()
    const storage: ObjectStorage = {
      ...memory,
      write: async (kind, changes, version) =>
        changes[0].key === 'bad' ? [new Error('refused')] : memory.write(kind, changes, version),
    }
    const options = timedOptions(storage, { keep: (timed) => (timed.count > 0 ? timed : undefined) })
    const scene = await Scene.start<Timed, Timed>(t, 1, () => options)
    const [node] = scene.nodes
    const { scrape, assertFiring } = await monitor(t, scene)
    await scene.callAll(node, KEYS, 'read')
    await scene.sim.settled(importAlarms(memory, KEYS, Date.now() + 3_600_000))
    await scene.callAll(node)
    assert.deepEqual(await scrape('conflicts', 'writes'), [KEYS.length, 0])
    await scene.callAll(node, ['bad'])
    assert.deepEqual(await scrape('failures.*"storage"', 'writes'), [1, 0])
    assertFiring(
      ['calls run on stale copies'],
      ['the storage fails or refuses writes', 'calls run on stale copies'],
    )
  })

  test('show objects that cannot be saved, and those that hang', async (t) => {
    let isFull = true
    const scene = await Scene.start(t, 1, () => ({
      ...new Database().options(),
      idleTimeout: 1_000,
      handle: ({ key }) => (key === 'hung' ? never() : 0),
      save: () => assert.ok(!isFull),
    }))
    const { scrape, assertFiring } = await monitor(t, scene)
    await scene.callAll(scene.nodes[0], ['방', 'hung'])
    assert.deepEqual(await scrape('unsaved', 'hung'), [1, 0])
    isFull = false
    await scene.sim.advance('20s')
    assert.deepEqual(await scrape('unsaved', 'hung'), [0, 1])
    assertFiring(['objects cannot be saved'], ['objects hang'])
  })

  test('show the first duplicate', async (t) => {
    const scene = await Scene.start(t, 2, () => IN_MEMORY)
    const { sim, nodes } = scene
    const { scrape, assertFiring } = await monitor(t, scene)
    sim.partition([nodes[0]], [nodes[1]])
    for (const [i, node] of nodes.entries()) await scene.untilFailed(node, nodes[1 - i])
    await scene.callAll(nodes[1], ['방', '방', '방'])
    await sim.advance('5s')
    await scene.callAll(nodes[0], ['방'])
    sim.heal()
    await sim.until(() => sim.isOneView)
    await sim.advance('5s')
    assert.deepEqual(await scrape('duplicates'), [1])
    assertFiring(['changes are lost with duplicates'])
  })
})

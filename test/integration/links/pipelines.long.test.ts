/** Real processes that await `publish()` to a slow subscriber lose nothing. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import type { PipelineFunctions } from './pipeline-program.ts'

type Stage = Calls<PipelineFunctions>

const MIDDLE = { name: 'middle', topic: 'work' }
const SINK = { name: 'sink', topic: 'store' }

async function startStages(
  t: TestContext,
  options: ClusterOptions = {},
  sinkLibrary = 'folkmoot',
): Promise<Stage[]> {
  const start = async (name: string, ...seeds: string[]): Promise<Stage> => {
    const child = fork(new URL('./pipeline-program.js', import.meta.url), [
      name === SINK.name ? sinkLibrary : 'folkmoot',
      name,
      JSON.stringify(options),
      ...seeds,
    ])
    killAtExit(child)
    t.after(() => kill(child))
    const stage = new Calls<PipelineFunctions>(child, name)
    await stage.ready
    return stage
  }
  const source = await start('source')
  const seed = await source.call('address')
  const stages = [source, ...(await Promise.all([start('middle', seed), start('sink', seed)]))]
  for (const stage of stages) await stage.call('waitForMembers', stages.length)
  return stages
}

async function assertAllArrive(sink: Stage, count: number): Promise<void> {
  const isOver = async (): Promise<boolean> => {
    const { consumed, losses } = await sink.call('figures')
    return consumed === count || losses > 0
  }
  await eventually('all messages have arrived', isOver, { within: 240_000 })
  assert.equal((await sink.call('figures')).consumed, count)
}

describe('a pipeline of three processes', { concurrency: 2 }, () => {
  test('delivers all parts of the jobs that are queued behind one of 40 s', async (t) => {
    const [client, worker, sink] = await startStages(t)
    await sink.call('consume', SINK.topic, { ms: 1, except: { from: 0, to: 400, ms: 100 } })
    await worker.call('runJobs', MIDDLE.topic, SINK, 400, 128 * 1024)
    await client.call('produce', MIDDLE, 3, 0)
    await assertAllArrive(sink, 1_200)
  })

  test('keeps its backpressure through a pause of the last stage, and drains without a loss', async (t) => {
    const [source, middle, sink] = await startStages(t)
    await sink.call('consume', SINK.topic, { ms: 20, except: { from: 50, to: 51, ms: 3_000 } })
    await middle.call('forward', MIDDLE.topic, SINK)
    await source.call('produce', MIDDLE, 850, 40_000)
    const { queuedMiB } = await middle.call('figures')
    assert.ok(queuedMiB < 1.1, `${queuedMiB} MiB are queued`)
    assert.equal(await middle.call('stop', 120_000), 'done')
    await assertAllArrive(sink, 850)
  })

  test('loses nothing if the middle stage has more to forward than the last one handles during a drain', async (t) => {
    const [source, middle, sink] = await startStages(t)
    await sink.call('consume', SINK.topic, { ms: 1, except: { from: 0, to: 90, ms: 270 } })
    await middle.call('forward', MIDDLE.topic, SINK)
    await source.call('produce', MIDDLE, 200, 18_500)
    await middle.call('stop')
    await assertAllArrive(sink, 200)
  })

  test('finishes a cycle whose handlers share a lock with the loop that feeds it', async (t) => {
    const [, middle, sink] = await startStages(t)
    const splitting = { parts: 1, ms: 5, concurrency: 1 }
    await middle.call('shareLock')
    await middle.call('split', MIDDLE.topic, SINK, splitting)
    await sink.call('split', SINK.topic, MIDDLE, splitting)
    await middle.call('produce', SINK, 200, 65_536)
    await assertAllArrive(sink, 200)
  })

  test('loses nothing if two stages form a cycle that needs 13 MiB in each queue', async (t) => {
    const [, middle, sink] = await startStages(t)
    const splitting = { parts: 7, ms: 200, concurrency: 1 }
    await middle.call('split', MIDDLE.topic, SINK, splitting)
    await sink.call('split', SINK.topic, MIDDLE, splitting)
    await Promise.all([middle.call('produce', SINK, 1, 300_000), sink.call('produce', MIDDLE, 1, 300_000)])
    for (const stage of [middle, sink]) await assertAllArrive(stage, 49)
  })

  test(`finishes a cycle with a stage of ${PREVIOUS_RELEASE}`, { skip: withoutReleased }, async (t) => {
    const [, middle, sink] = await startStages(t, {}, releasedLibrary())
    const splitting = { parts: 4, ms: 0, concurrency: 1 }
    await middle.call('split', MIDDLE.topic, SINK, splitting)
    await sink.call('split', SINK.topic, MIDDLE, splitting)
    await Promise.all([middle.call('produce', SINK, 3, 65_536), sink.call('produce', MIDDLE, 3, 65_536)])
    for (const stage of [middle, sink]) await assertAllArrive(stage, 48)
    assert.equal(await middle.call('violations'), 0)
  })
})

/** A silent worker and an invalid job, with each worker in a process of its own. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import type { RequestFailed } from 'folkmoot'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { ModelWorkerFunctions } from './model-worker.ts'

const ignore = () => undefined

async function start(t: TestContext, count: number, concurrency: number) {
  const warnings: string[] = []
  const warn = (text: string) => void (text.includes('topic') && warnings.push(text))
  const caller = await tolerantMember(t, { logger: { debug: ignore, info: ignore, warn, error: warn } })
  const workers = await Promise.all(
    Array.from({ length: count }, async (_, i) => {
      const child = fork(new URL('./model-worker.js', import.meta.url))
      killAtExit(child)
      t.after(() => kill(child))
      const worker = new Calls<ModelWorkerFunctions>(child, `worker-${i}`)
      await worker.ready
      await worker.call('start', `worker-${i}`, addressOf(caller), concurrency)
      return worker
    }),
  )
  await eventually('all workers subscribe', async () => (await caller.subscribers('answer')).length === count)
  const send = (job: { ms?: number }, timeout = 120_000) =>
    caller.requestAny('answer', job, { timeout }).then(
      () => 'ok',
      (error: RequestFailed) => error.reason,
    )
  const doctor = async () =>
    (await diagnose(caller, Date.now))
      .filter(({ about, level }) => about === 'jobs' && level !== 'ok')
      .map(({ level, text }) => `${level} ${text}`)
      .join('\n')
  return { workers, warnings, send, doctor }
}

describe('among real processes', { concurrency: 2 }, () => {
  test('a worker whose model server never responds gets few jobs, and is named until it has recovered', async (t) => {
    const { workers, warnings, send, doctor } = await start(t, 3, 4)
    await workers[0].call('setSilent', true)
    let failed = 0
    for (let round = 0; round < 10; round++) {
      const outcomes = await Promise.all(Array.from({ length: 9 }, () => send({ ms: 50 }, 2_000)))
      failed += outcomes.filter((outcome) => outcome !== 'ok').length
    }
    t.diagnostic(`${failed} of 90 jobs have failed`)
    assert.ok(failed <= 12, `${failed} of 90 jobs have failed`)
    assert.match(await doctor(), /^problem topic "answer": failing worker: .* on worker-0 .*timed out$/)
    assert.match(warnings.join('\n'), /^worker "worker-0" keeps failing .*timed out$/)

    await workers[0].call('setSilent', false)
    await eventually('the finding ends', async () => {
      // An avoided worker misses up to 48 jobs, and each run of doctor waits 2 s for the clocks of agents.
      for (let i = 0; i < 50; i++) assert.equal(await send({ ms: 0 }), 'ok')
      return (await doctor()) === ''
    })
  })

  test('seven tries of an invalid job do not idle its worker while a long job holds the other', async (t) => {
    const { warnings, send, doctor } = await start(t, 2, 1)
    let hasLongJobEnded = false
    void send({ ms: 15_000 }).then(() => {
      hasLongJobEnded = true
    })
    for (let i = 0; i < 7; i++) assert.equal(await send({}), 'threw')
    assert.equal(await doctor(), '')
    assert.equal(await send({ ms: 10 }), 'ok')
    assert.equal(hasLongJobEnded, false)
    assert.deepEqual(warnings, [])
  })
})

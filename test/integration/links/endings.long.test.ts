/**
 * A drain, a leave or a shutdown delivers each message or reports its loss, with real processes and threads.
 * `test/simulator/links/endings.long.test.ts` has the other places.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../../support/processes/member-host.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import type { EndingFunctions } from './ending-program.ts'

type Program = Calls<EndingFunctions>

const PATIENT = { within: 120_000 }

/** Processes that list each other. Those with the same name share a member. */
async function start(t: TestContext, ...all: (ClusterOptions & { library?: string })[]): Promise<Program[]> {
  const programs: Program[] = []
  for (const { library = DEFAULT_LIBRARY, ...given } of all) {
    const seeds = programs.length === 0 ? [] : [await programs[0].call('address')]
    const options = JSON.stringify({ threads: 'one', seeds, ...given })
    const child = fork(new URL('./ending-program.js', import.meta.url), [library, options], {
      execArgv: [...process.execArgv, '--no-warnings'],
    })
    killAtExit(child)
    t.after(() => kill(child))
    programs.push(new Calls<EndingFunctions>(child, `${given.nodeName}`))
    await programs.at(-1)?.ready
  }
  const members = new Set(all.map(({ nodeName }) => nodeName)).size
  for (const program of programs) await program.call('waitForMembers', members)
  return programs
}

async function assertAllArrive(sink: Program, count: number): Promise<void> {
  await sink.call('hurry')
  const isOver = ({ handled, losses }: { handled: number; losses: number }) => handled >= count || losses > 0
  await eventually('all messages have arrived', async () => isOver(await sink.call('state')), PATIENT)
  assert.equal((await sink.call('state')).handled, count)
}

describe('real processes', { concurrency: 2 }, () => {
  for (const [ending, deadline, how] of [
    ['leaves', undefined, 'left'],
    ['drains', 20_000, 'done'],
  ] as const)
    test(`a script that ${ending} loses none of 6,000 messages for a slow worker`, async (t) => {
      const [worker, script] = await start(t, { nodeName: 'worker' }, { nodeName: 'script' })
      await worker.call('consume', 'jobs', 20)
      await script.call('publish', 'jobs', 6_000, 200)
      assert.equal(await script.call('end', deadline), how)
      await assertAllArrive(worker, 6_000)
    })

  test(`a process of a share hands its queue to a worker of ${PREVIOUS_RELEASE}`, {
    skip: withoutReleased,
  }, async (t) => {
    const shared = { nodeName: 'script', share: folderOf(t, 'share-') }
    const library = releasedLibrary()
    const [worker, , script] = await start(t, { nodeName: 'worker', library }, shared, shared)
    await worker.call('consume', 'jobs', 20)
    await script.call('publish', 'jobs', 6_000, 200)
    await script.call('end', 12_000)
    await assertAllArrive(worker, 6_000)
  })

  for (const isShared of [false, true])
    test(`the drain of a ${isShared ? 'process of a share' : 'member'} waits for its loop`, async (t) => {
      const middle = { nodeName: 'middle', share: isShared ? folderOf(t, 'share-') : undefined }
      const [ends, ...processes] = await start(t, { nodeName: 'ends' }, middle, ...(isShared ? [middle] : []))
      const forwarder = processes[processes.length - 1]
      await ends.call('consume', 'rows', 0)
      await forwarder.call('forward', 'raw', 'rows', 20)
      await ends.call('publish', 'raw', 400, 10)
      assert.equal(await forwarder.call('end', 120_000), 'done')
      await assertAllArrive(ends, 400)
      assert.deepEqual((await forwarder.call('state')).warnings, [])
    })

  test('an outbox without a logger warns when it drops messages for a blocked consumer', async (t) => {
    const [outbox, consumer] = await start(t, { nodeName: 'outbox' }, { nodeName: 'consumer' })
    const [blockedFile, resumeFile] = ['blocked', 'resume'].map((name) => join(folderOf(t), name))
    await consumer.call('consume', 'rows', 0)
    await outbox.call('publish', 'rows', 1, 4_000)
    await assertAllArrive(consumer, 1)
    const blocked = consumer.call('block', blockedFile, resumeFile)
    await eventually('the consumer is blocked', () => existsSync(blockedFile))
    await outbox.call('publish', 'rows', 20_000, 4_000)
    const warnings = async () => (await outbox.call('state')).warnings.join('\n')
    await eventually(
      'the outbox has warned',
      async () => (await warnings()).includes('stands still'),
      PATIENT,
    )
    assert.match(await warnings(), /topic "rows" for "consumer" stands still/)
    assert.match(await warnings(), /topic "rows" are being dropped, because the queue for "consumer" is full/)
    writeFileSync(resumeFile, '')
    await blocked
    await eventually('the consumer reports the loss', async () => (await consumer.call('state')).losses > 0)
  })
})

async function loneMember(t: TestContext) {
  const warnings: string[] = []
  const warn = (text: string) => void warnings.push(text)
  const logger = { debug() {}, info() {}, warn, error: warn }
  const cluster = await tolerantMember(t, { nodeName: 'one', logger })
  return { cluster, reports: () => warnings.filter((text) => /^(drain|shutdown): /.test(text)) }
}

for (const kind of ['message', 'user-event'] as const)
  describe(`a handler in a thread, of the kind ${kind}`, () => {
    /** Three calls wait until `open()`. */
    async function busy(t: TestContext) {
      const { cluster, reports } = await loneMember(t)
      const [file, gate] = ['lines', 'gate'].map((name) => join(folderOf(t), name))
      const module = new URL('./thread-handlers.js', import.meta.url)
      const handle = cluster.handle(kind, 'job', { module, export: 'append', timeout: 600_000 })
      let arrived = 0
      if (kind === 'message') cluster.subscribe('job', () => void arrived++)
      else cluster.on('user-event', () => arrived++)
      for (const line of [1, 2, 3])
        await (kind === 'message'
          ? cluster.publish('job', [file, gate, line])
          : cluster.userEvent('job', [file, gate, line]))
      await eventually('all have arrived', () => arrived === 3)
      return { cluster, reports, handle, open: () => writeFileSync(gate, ''), file }
    }

    test('finishes its calls in a drain', async (t) => {
      const { cluster, reports, open, file } = await busy(t)
      assert.equal((await cluster.drain({ until: open, deadline: 120_000 })).how, 'done')
      await cluster.shutdown()
      assert.equal(readFileSync(file, 'utf8'), '1\n2\n3\n')
      assert.deepEqual(reports(), [])
    })

    test('is named by a drain that runs out of time', async (t) => {
      const { cluster, reports } = await busy(t)
      assert.equal((await cluster.drain({ deadline: 200 })).how, 'deadline')
      assert.match(reports().join(), /still waiting for .*handlers in threads of "job"/)
    })

    test('makes a drain undelivered if until stops it', async (t) => {
      const { cluster, reports, handle } = await busy(t)
      assert.equal((await cluster.drain({ until: () => handle.stop() })).how, 'undelivered')
      assert.match(reports().join(), /stop\(\) has cut off handlers in threads of "job"/)
    })

    for (const leaves of [true, false])
      test(`is reported by a shutdown ${leaves ? 'after' : 'without'} a leave`, async (t) => {
        const { cluster, reports } = await busy(t)
        if (leaves) await cluster.leave()
        await cluster.shutdown()
        assert.match(reports().join(), /^shutdown: discarded calls of handlers in threads of "job"/)
      })
  })

describe('a listener that has fallen behind its user events', () => {
  const COUNT = 1_000

  async function behind(t: TestContext) {
    const { cluster, reports } = await loneMember(t)
    const state = { handled: 0 }
    cluster.on('user-event', () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
      state.handled += 1
    })
    await Promise.all(Array.from({ length: COUNT }, (_, i) => cluster.userEvent('changed', `${i}`)))
    await eventually('the listener has begun', () => state.handled > 0)
    return { cluster, reports, state }
  }

  test('gets all of them in a drain', async (t) => {
    const { cluster, state } = await behind(t)
    assert.equal((await cluster.drain({ deadline: 120_000 })).how, 'done')
    assert.equal(state.handled, COUNT)
  })

  test('gets all of them before a shutdown ends, or their loss is reported', async (t) => {
    const { cluster, reports, state } = await behind(t)
    await cluster.shutdown()
    const isReported = /discarded user events that were waiting for listeners/.test(reports().join())
    assert.equal(isReported, state.handled < COUNT)
  })
})

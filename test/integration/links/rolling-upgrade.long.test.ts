/**
 * An upgrade from a release and a rollback, with real processes, keys and `share`. The traffic has
 * requests, messages, user events, jobs and streams.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { DEFAULT_LIBRARY } from '../../support/processes/member-host.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { hasServed, type JobLog, jobViolations, KINDS } from './job-traffic.ts'
import { ENCRYPTIONS } from './members.ts'
import { Recording } from './recording.ts'
import type { EventLog } from './recording-program.ts'

/** Each event of a sender after the first that a process gets must arrive once, or be counted as lost. */
function* eventViolations(receiver: string, logs: ReadonlyMap<string, EventLog>): Iterable<string> {
  const log = logs.get(receiver) ?? assert.fail(receiver)
  let missing = 0
  for (const [sender, numbers] of Object.entries(log.received)) {
    if (new Set(numbers).size < numbers.length) yield `${receiver} got an event of ${sender} twice`
    const { sent, endedAt } = logs.get(sender) ?? assert.fail(sender)
    const last = endedAt < log.endedAt ? sent : Math.max(...numbers)
    missing += last - Math.min(...numbers) + 1 - new Set(numbers).size
  }
  if (missing > log.reported) yield `${receiver} missed ${missing} events, and ${log.reported} were reported`
}

test(`an upgrade from ${PREVIOUS_RELEASE} and a rollback lose nothing silently, and repeat nothing`, {
  skip: withoutReleased,
}, async (t) => {
  const previous = releasedLibrary()
  const recording = new Recording(t)
  const logs = new Map<string, EventLog>()
  const jobLogs: JobLog[] = []
  const common = {
    ...LOAD_TOLERANT,
    ...ENCRYPTIONS['with keys'],
    bind: '127.0.0.1:0',
    threads: 'one',
  } as const
  const share = folderOf(t, 'share-')
  const start = async (id: string, seed: string | undefined, library: string) => {
    const member = id.startsWith('single') ? { nodeName: 'single' } : { nodeName: 'shared', share }
    const address = await recording.start(id, { ...common, ...member, seeds: seed ? [seed] : [] }, library)
    await recording.callsOf(id).call('sendEvents')
    await recording.callsOf(id).call('sendJobs')
    return address
  }
  const end = async (id: string) => {
    const calls = recording.callsOf(id)
    await calls.call('stopJobs')
    logs.set(id, await calls.call('drain'))
    jobLogs.push(await calls.call('jobLog'))
    await recording.kill(id)
  }
  const runningJobLogs = () =>
    Promise.all([...recording.running.values()].map(({ calls }) => calls.call('jobLog')))
  const allExchange = async () => {
    await recording.allExchange()
    for (const kind of KINDS)
      await eventually(
        `each process has served a ${kind} of each process`,
        async () => {
          const all = await runningJobLogs()
          return all.every((worker) => all.every((caller) => hasServed(worker, caller, kind)))
        },
        { every: 300 },
      )
    for (const { calls } of recording.running.values()) {
      const senders = [...recording.running.keys()]
      await eventually('events of all processes', async () => {
        const { received } = await calls.call('eventLog')
        return senders.every((sender) => sender in received)
      })
    }
  }

  let single = await start('single 0', undefined, previous)
  const shared = await start('first 0', single, previous)
  await start('second 0', single, previous)
  await allExchange()
  for (const [before, library] of [DEFAULT_LIBRARY, previous].entries()) {
    for (const name of ['first', 'second']) {
      await start(`${name} ${before + 1}`, single, library)
      await end(`${name} ${before}`)
    }
    await allExchange()
    await end(`single ${before}`)
    single = await start(`single ${before + 1}`, shared, library)
    await allExchange()
  }

  for (const { calls } of recording.running.values()) await calls.call('stopJobs')
  jobLogs.push(...(await runningJobLogs()))
  const ended = jobLogs.flatMap(({ calls }) => calls)
  t.diagnostic(`${ended.filter(({ failure }) => failure).length} of ${ended.length} jobs and streams failed`)
  assert.deepEqual([...jobViolations(jobLogs)], [])
  await recording.assertSafety()
  assert.deepEqual(recording.history().all('member-failed'), [])
  const found = () => [...logs.keys()].flatMap((receiver) => [...eventViolations(receiver, logs)])
  for (const [id, { calls }] of recording.running) logs.set(id, await calls.call('eventLog'))
  assert.deepEqual(found(), [])
})

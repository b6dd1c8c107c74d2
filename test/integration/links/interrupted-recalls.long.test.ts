/**
 * A handler runs at most once if a draining owner is lost, with callers and workers of both releases.
 * The jobs of the topic `early` can move before the fault. Those of `late` can move only once the
 * owner no longer answers their recalls.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions, Message, RequestFailed } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { MemberProxy } from '../../support/networks/member-proxy.ts'
import { Calls, freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import type { OwnerFunctions } from './draining-owner.ts'
import { PATIENT } from './members.ts'

const tags = { role: 'worker' }
const COMMON: ClusterOptions = { ...LOAD_TOLERANT, threads: 'one', bind: '127.0.0.1:0' }
const TOPICS = ['early', 'late']
const libraryOf = (isOld: boolean) => (isOld ? releasedLibrary() : 'folkmoot')

async function start(t: TestContext, isOld: boolean, options: ClusterOptions): Promise<Cluster> {
  const library: { Cluster: typeof Cluster } = await import(libraryOf(isOld))
  const cluster = await library.Cluster.create({ ...COMMON, ...options })
  t.after(() => cluster.shutdown())
  return cluster
}

async function interruptDrain(t: TestContext, fault: string, isOwnerOld: boolean): Promise<void> {
  const journal = join(folderOf(t, 'recalls-'), 'journal')
  const work = (message: Message) => appendFileSync(journal, `${message.text()}\n`)
  const next = await start(t, !isOwnerOld, { nodeName: 'next', tags })
  next.subscribe('early', work)
  const seeds = [addressOf(next)]
  const callers = [
    await start(t, true, { nodeName: 'old', seeds }),
    await start(t, false, { nodeName: 'new', seeds }),
  ]
  const proxy = await MemberProxy.start(t)
  const child = fork(new URL('./draining-owner.js', import.meta.url), [libraryOf(isOwnerOld), journal], {
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  const owner = new Calls<OwnerFunctions>(child, 'owner')
  await owner.ready
  await owner.call('start', { ...COMMON, ...proxy.options, nodeName: 'owner', tags, seeds }, TOPICS)
  for (const caller of callers)
    await eventually('both subscribe', async () => (await caller.subscribers('early')).length === 2)

  let key = 0
  while (callers[0].owner(`${key}`, { tags })?.name !== 'owner') key += 1
  const outcomes = new Map<string, Promise<string>>()
  const send = (caller: Cluster, topic: string, id: number | string): Promise<string> => {
    const job = `${caller.localMember().name} ${topic} ${id}`
    const outcome = caller.requestOwner(`${key}`, topic, job, { tags, ...PATIENT }).then(
      ({ from }) => from,
      ({ mayHaveRun }: RequestFailed) => (mayHaveRun ? 'unknown' : 'not run'),
    )
    outcomes.set(job, outcome)
    return outcome
  }
  // The new caller goes first, so that its recalls include the running jobs.
  for (const caller of callers.toReversed())
    for (const id of [0, 1, 2]) {
      for (const topic of TOPICS) void send(caller, topic, id)
      await caller.request('owner', 'ping', '', PATIENT)
    }
  await owner.call('beginDrain')
  assert.equal(await outcomes.get('new early 2'), 'next')

  if (fault === 'kill') await freeze(child)
  else {
    proxy.stallsNew = true
    proxy.stall()
  }
  next.subscribe('late', work)
  await assert.rejects(callers[1].request('owner', 'ping', '', { timeout: 2_000 }), { name: 'RequestFailed' })
  await (fault === 'kill' ? kill(child) : owner.call('release'))
  proxy.stallsNew = false
  await Promise.all(outcomes.values())
  for (const caller of callers) assert.equal(await send(caller, 'late', 'afterwards'), 'next')

  const started = readFileSync(journal, 'utf8').trim().split('\n')
  assert.deepEqual(started, [...new Set(started)])
  for (const [job, outcome] of outcomes)
    if ((await outcome) !== 'unknown') assert.equal(started.includes(job), (await outcome) !== 'not run', job)
  assert.equal(await outcomes.get('new late 2'), 'unknown')
}

describe('a handler runs at most once', { skip: withoutReleased }, () => {
  for (const fault of ['kill', 'partition'])
    for (const isOld of [false, true])
      test(`through a ${fault} of a draining owner of ${isOld ? PREVIOUS_RELEASE : 'this build'}`, (t) =>
        interruptDrain(t, fault, isOld))
})

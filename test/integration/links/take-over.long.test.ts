/** What other members see when a process of a share crashes, exits or takes over. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestFailed } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { FLOODED, MessagingProcess } from '../../support/processes/messaging-process.ts'
import { PATIENT } from './members.ts'

/** A member in this process, and a share whose processes each have their name as a topic. */
async function readerAndShare(t: TestContext, names: string[]) {
  // A slow take-over would fail the member, and the reader would forget the topics of its processes.
  const reader = await tolerantMember(t, { nodeName: 'reader', tags: FLOODED, restartGrace: 3_600_000 })
  const options = { ...LOAD_TOLERANT, nodeName: 'shared', share: folderOf(t, 'share-') }
  const processes = names.map(() => new MessagingProcess())
  t.after(() => Promise.all(processes.map((one) => one.kill())))
  for (const [i, one] of processes.entries()) {
    await one.start(options, ...(i === 0 ? [addressOf(reader)] : []))
    await one.call('subscribe', names[i])
  }
  await reader.waitFor({}, 2)
  const seen = { lost: 0, resyncs: 0 }
  reader.on('messages-lost', () => seen.lost++)
  reader.on('resync', ({ causes }) => causes.includes('messages-lost') && seen.resyncs++)
  const outcome = (topic: string) =>
    reader.request('shared', topic, '', PATIENT).then(
      () => 'answered',
      (error: unknown) => (error instanceof RequestFailed ? error.reason : String(error)),
    )
  const reaches = (topic: string, expected: string) =>
    eventually(`${topic}: ${expected}`, async () => (await outcome(topic)) === expected, { every: 20 })
  return { reader, processes, seen, outcome, reaches }
}

for (const end of ['drains', 'is killed']) {
  test(`a blocked process keeps its topics when the host process ${end}, until it exits`, async (t) => {
    const { processes, outcome, reaches } = await readerAndShare(t, ['host', 'blocked', 'doomed', 'next'])
    const [host, blocked, doomed] = processes
    for (const topic of ['blocked', 'doomed']) await reaches(topic, 'answered')
    const unblock = await blocked.block()
    await doomed.block()
    await (end === 'drains' ? host.call('drain') : host.kill())
    await reaches('next', 'answered')
    await reaches('host', 'no-subscriber')
    // The second request follows the time in which the first one has waited for the process.
    for (let i = 0; i < 2; i++)
      assert.deepEqual(await Promise.all(['blocked', 'doomed'].map(outcome)), ['unreachable', 'unreachable'])
    await doomed.kill()
    await reaches('doomed', 'no-subscriber')
    unblock()
    await reaches('blocked', 'answered')
  })
}

for (const [index, role] of ['the host process', 'an attached process'].entries()) {
  test(`resync follows if ${role} is killed right after its first publish()`, async (t) => {
    const { reader, processes, seen } = await readerAndShare(t, ['host', 'attached', 'sibling'])
    reader.subscribe('news', () => undefined)
    await assert.rejects(processes[index].call('publishAndCrash', 'news'), /SIGKILL/)
    await eventually('the other member resyncs', () => seen.resyncs > 0)
    await eventually('the sibling is told', async () => (await processes[2].call('counts')).lost > 0)
  })
}

test('clean exits and take-overs report no loss', async (t) => {
  const { reader, processes, seen, reaches } = await readerAndShare(t, ['a', 'b', 'c', 'd', 'last'])
  const [a, b, c, d, last] = processes
  let received = 0
  reader.subscribe('flood', () => void received++)
  reader.subscribe('echo', () => undefined)
  for (const one of processes) await one.call('connect', 'reader')
  await b.call('shutdown')
  await c.call('drain')
  await a.call('shutdown')
  await d.call('drain')
  await reaches('last', 'answered')
  // A report would come before this message.
  await last.call('flood', 1, 1)
  await eventually('the last message', () => received === 1)
  assert.deepEqual([seen.lost, (await last.call('counts')).lost], [0, 0])
})

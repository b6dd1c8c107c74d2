/** The tags of a member that processes share, and how it drains. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { eventually } from '../helpers/eventually.ts'
import { peerAndShare, SharingProcess, shareFolder } from '../helpers/processes/sharing-process.ts'

test('processes with a port each can be found, and go from the tags when they end', async (t) => {
  const { peer: other, options } = await peerAndShare(t)
  const processes: SharingProcess[] = []
  for (const http of ['8080', '8081', '8082'])
    processes.push(await SharingProcess.start(t, { ...options, tags: { role: 'web', http } }))
  const seen = (tags: Record<string, string>) =>
    eventually(`the tags ${JSON.stringify(tags)}`, async () => {
      const found = (await other.call('tags', 'web')) ?? {}
      return JSON.stringify(Object.entries(found).sort()) === JSON.stringify(Object.entries(tags).sort())
    })
  await seen({ role: 'web', http: '8080,8081,8082' })
  await processes[1].kill()
  await seen({ role: 'web', http: '8080,8082' })
  await processes[2].call('setTags', { role: 'web', http: '8083' })
  await seen({ role: 'web', http: '8080,8083' })
  // The next process that runs the member keeps the port of the first one until all have come back.
  await processes[0].kill()
  await seen({ role: 'web', http: '8083' })
  // A process whose tags do not fit waits until they do.
  await processes[2].call('setTags', { role: 'y'.repeat(300) })
  const late = await SharingProcess.start(t, { ...options, tags: { role: 'x'.repeat(300) } })
  assert.equal(await late.call('connection'), 'joining')
  await processes[2].call('setTags', {})
  await seen({ role: 'x'.repeat(300) })
  await late.becomes('joined')
})

test('the member drains and leaves with its last process', async (t) => {
  const { peer: other, options } = await peerAndShare(t)
  const first = await SharingProcess.start(t, options)
  const second = await SharingProcess.start(t, options)
  await eventually('both members', async () => (await other.call('members')).length === 2)
  await other.call('forget')
  const drained = await first.call('drain')
  assert.deepEqual([drained.how, drained.isPublished, drained.told], ['done', false, 0])
  assert.deepEqual(await other.call('heard'), [])
  assert.deepEqual(await other.call('members'), ['peer alive', 'web alive'])
  const last = await second.call('drain')
  assert.deepEqual([last.how, last.isPublished, last.told], ['done', true, 1])
  await eventually('it has left', async () => (await other.call('members')).includes('web left'))
})

test('tags that are refused do not keep other processes from setting theirs', async (t) => {
  const options = { share: shareFolder(t), nodeName: 'web', bind: '127.0.0.1:0' }
  const first = await Cluster.create({ ...options, tags: { a: 'x'.repeat(300) } })
  t.after(() => first.shutdown())
  const second = await Cluster.create(options)
  t.after(() => second.shutdown())
  await assert.rejects(second.setTags({ b: 'x'.repeat(300) }), { code: 'ERR_TAGS_TOO_LARGE' })
  await first.setTags({ a: 'y'.repeat(300) })
  assert.deepEqual({ ...first.localMember().tags }, { a: 'y'.repeat(300) })
})

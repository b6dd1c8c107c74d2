/** The tags of a member that processes share, and how it drains. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { INTERNALS } from '../../../../src/cluster/internals.ts'
import { eventually } from '../../../support/eventually.ts'
import { peerAndShare, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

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
  await other.call('forget', 2)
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

async function twoProcesses(t: TestContext, first: ClusterOptions, second: ClusterOptions) {
  const options = { share: shareFolder(t), nodeName: 'web', bind: '127.0.0.1:0' }
  const one = await Cluster.create({ ...options, ...first })
  t.after(() => one.shutdown())
  const two = await Cluster.create({ ...options, ...second })
  t.after(() => two.shutdown())
  const shows = (tags: Record<string, string>) =>
    eventually(
      () => `the tags ${JSON.stringify(tags)} instead of ${JSON.stringify(one.localMember().tags)}`,
      () => isDeepStrictEqual({ ...one.localMember().tags }, tags),
    )
  return { one, two, shows }
}

const never = new Promise(() => undefined)

test('a draining process stays out of the tags when it sets its own', async (t) => {
  const { one, two, shows } = await twoProcesses(t, { tags: { http: '1' } }, { tags: { http: '2' } })
  two.drain({ until: never }).catch(() => undefined)
  await shows({ http: '1' })
  await two.setTags({ http: '2', load: '0' })
  await one.setTags({ http: '3' })
  await shows({ http: '3' })
})

test('a process keeps its own value of a copied tag when it becomes ready', async (t) => {
  const starting = (http: string) => ({ ready: false, tags: { http } })
  const { one, two, shows } = await twoProcesses(t, starting('1'), starting('2'))
  await two.waitFor({ tags: { http: '1,2' } }, 1)
  await two.setTags({ ...two.localMember().tags, load: '0' })
  await one.setTags({ http: '3' })
  await two.setReady()
  await shows({ http: '2', load: '0' })
})

test('a ready process does not copy the tag starting of the others', async (t) => {
  const options = { share: shareFolder(t), nodeName: 'web', bind: '127.0.0.1:0' }
  const starting = await Cluster.create({ ...options, ready: false })
  t.after(() => starting.shutdown())
  const ready = await Cluster.create(options)
  t.after(() => ready.shutdown())
  await ready.setTags({ ...ready.localMember().tags, load: '0' })
  assert.deepEqual({ ...ready.localMember().tags }, { load: '0' })
})

test('a process whose tag draining is false counts as ready', async (t) => {
  const { shows } = await twoProcesses(t, { tags: { http: '1' } }, { tags: { http: '2', draining: 'false' } })
  await shows({ http: '1,2', draining: 'false' })
})

for (const isShared of [true, false]) {
  test(`an operator cannot cancel a drain${isShared ? ' of a share' : ''}`, async (t) => {
    const share = isShared ? shareFolder(t) : undefined
    const cluster = await Cluster.create({ share, nodeName: 'web', bind: '127.0.0.1:0' })
    t.after(() => cluster.shutdown())
    cluster.drain({ until: never }).catch(() => undefined)
    await cluster.waitFor({ tags: { draining: 'true' } }, 1)
    for (const tags of [{ zone: 'a' }, { zone: 'a', draining: 'false' }]) {
      await cluster[INTERNALS].setOperatorTags(tags)
      assert.deepEqual({ ...cluster.localMember().tags }, { zone: 'a', draining: 'true' })
    }
  })
}

/** The directory and the socket files by which the processes of a share find each other. */
import assert from 'node:assert/strict'
import { chmodSync, chownSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { Rendezvous } from '../../../../workers/share/rendezvous.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { hostAmong, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

const OPTIONS = { nodeName: 'web', bind: '127.0.0.1:0' }

async function create(t: TestContext, share: string): Promise<Cluster> {
  const cluster = await Cluster.create({ ...OPTIONS, share })
  t.after(() => cluster.shutdown())
  return cluster
}

test('calls of create() with one process ID in one millisecond have one member', async (t) => {
  const share = shareFolder(t)
  const clusters = await Promise.all([1, 2, 3].map(() => create(t, share)))
  assert.equal(new Set(clusters.map(addressOf)).size, 1)
  assert.equal(new Set(Array.from({ length: 50 }, () => new Rendezvous(share).id)).size, 50)
})

test('socket files that a cleaner has removed are created again', async (t) => {
  const share = shareFolder(t)
  const first = await create(t, share)
  const directory = join(share, 'folkmoot')
  for (const file of readdirSync(directory)) rmSync(join(directory, file))
  await eventually(
    'the claim, the lifeline and the socket of the member',
    () => readdirSync(directory).length === 3,
  )
  assert.equal(addressOf(await create(t, share)), addressOf(first))
})

test('a path that is not a directory, or has too many bytes for a socket, is refused', async (t) => {
  const share = shareFolder(t)
  writeFileSync(join(share, 'folkmoot'), '')
  await assert.rejects(create(t, share), { code: 'ERR_SHARE_FAILED', message: /EEXIST.*Set `share` to/ })
  for (const name of ['x'.repeat(90), '가'.repeat(30)])
    await assert.rejects(create(t, join(shareFolder(t), name)), {
      code: 'ERR_SHARE_FAILED',
      message: /too long for a socket/,
    })
})

test('a directory that was opened to a group is closed again', async (t) => {
  const directory = join(shareFolder(t), 'folkmoot')
  mkdirSync(directory)
  chmodSync(directory, 0o2770)
  await create(t, join(directory, '..'))
  assert.equal(statSync(directory).mode & 0o777, 0o700)
})

test('on macOS, a claim that refuses connections counts while its process exists', async (t) => {
  const rendezvous = new Rendezvous(shareFolder(t))
  const owner = await SharingProcess.fork(t)
  // Like a socket with a full backlog on macOS, a plain file refuses connections.
  writeFileSync(join(rendezvous.location, `00000000-${owner.child.pid}.claim`), '')
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  t.after(() => Object.defineProperty(process, 'platform', { value: platform }))
  assert.deepEqual(
    (await rendezvous.others()).map(({ pid }) => pid),
    [owner.child.pid],
  )
  await owner.kill()
  assert.deepEqual(await rendezvous.others(), [])
})

test('another user can neither block the default directory nor get sockets into theirs', {
  skip: process.getuid?.() !== 0 && 'needs root',
}, async (t) => {
  const uid = 3_000_000 + process.pid
  const parent = `/tmp/folkmoot-${uid}`
  t.after(() => {
    for (const name of readdirSync('/tmp'))
      if (`/tmp/${name}-`.startsWith(`${parent}-`)) rmSync(`/tmp/${name}`, { recursive: true, force: true })
  })
  const start = async () => {
    const started = await SharingProcess.fork(t, { uid, gid: uid })
    await started.call('start', { ...OPTIONS, share: 'web' })
    return started
  }
  const [host, attached] = [await start(), await start()]
  const address = await host.call('address')
  await host.freeze()
  rmSync(parent, { recursive: true })
  for (const directory of [parent, join(parent, 'web')]) {
    mkdirSync(directory)
    chmodSync(directory, 0o777)
    chownSync(directory, 65_534, 65_534)
  }
  await host.kill()
  await eventually('a call', () => attached.call('userEvent', 'alive').catch(() => undefined))
  assert.deepEqual(readdirSync(join(parent, 'web')), [])
  // The member is still found when the default directory is free again.
  rmSync(parent, { recursive: true })
  const late = await start()
  assert.equal(await late.call('address'), address)
  assert.equal(await hostAmong([attached, late]), attached)
  await Promise.all([attached.kill(), late.kill()])
})

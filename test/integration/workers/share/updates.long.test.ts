/** A reload never fails because of a version. As with PM2, old processes exit in any case. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import {
  assertEventsDelivered,
  hostAmong,
  installBuild,
  joinedProcesses,
  peerAndShare,
  SharingProcess,
} from '../../../support/processes/sharing-process.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../../support/released.ts'

const KEYS = ['a', 'b'].map((letter) => Buffer.alloc(32, letter).toString('base64'))

const aboutMembers = async (one: SharingProcess) =>
  (await one.notices()).filter((event) => /^member-(?!update)|^name/.test(event))

test('a process with another protocol waits, and takes the member over from the last old one', async (t) => {
  const { peer, options } = await peerAndShare(t, { encryptionKeys: [KEYS[0]] })
  const build = installBuild(folderOf(t), 'version', 'protocol')
  const old = await joinedProcesses(t, 2, { ...options, tags: { http: '1' } })
  const address = await old[0].call('address')
  await old[0].call('rotate', KEYS[1])
  await peer.call('forget', 2)
  const fresh: SharingProcess[] = []
  for (const one of old) {
    const next = await SharingProcess.start(t, { ...options, tags: { http: '2' } }, build)
    fresh.push(next)
    assert.equal(await next.call('connection'), 'joining')
    assert.deepEqual([await next.call('members'), await next.call('address')], [['web alive'], address])
    assert.match((await next.call('log')).join(), /waiting for the shared member: .* share protocol/)
    await next.call('metrics')
    await next.call('send', 20)
    await eventually('its tag', async () => (await peer.call('tags', 'web'))?.http === '1,2')
    await one.end('drain')
  }
  for (const one of fresh) {
    assert.equal(await one.call('stopSending'), 20)
    await eventually(
      'both members',
      async () => (await one.call('members')).join() === 'peer alive,web alive',
    )
    assert.equal(await one.call('address'), address)
    assert.deepEqual(
      (await one.notices()).filter((event) => !event.startsWith('member-')),
      ['connection joining', 'connection joined'],
    )
  }
  await assertEventsDelivered([peer, ...fresh])
  assert.deepEqual(await fresh[0].call('keys'), { [KEYS[0]]: 2, [KEYS[1]]: 2 })
  await eventually('only the new tag', async () => (await peer.call('tags', 'web'))?.http === '2')
  assert.deepEqual(await aboutMembers(peer), [])
})

test(`processes of ${PREVIOUS_RELEASE} and of this version share a member, whichever runs it`, {
  skip: withoutReleased,
}, async (t) => {
  const { peer, options } = await peerAndShare(t)
  const released = { entry: join(releasedFolder(), 'lib', 'index.js') }
  let [running] = await joinedProcesses(t, 1, options, released)
  await peer.call('forget', 2)
  for (const [i, build] of [undefined, released].entries()) {
    const next = await SharingProcess.start(t, options, build)
    assert.equal(await next.call('connection'), 'joined', 'it attaches without waiting')
    assert.equal(await hostAmong([running, next]), running)
    await next.call('userEvent', `attached ${i}`)
    await running.end('drain')
    await next.call('userEvent', `hosting ${i}`)
    assert.equal(await hostAmong([next]), next)
    await eventually('both events', async () => {
      const heard = await peer.call('heard')
      return heard.includes(`user-event attached ${i}`) && heard.includes(`user-event hosting ${i}`)
    })
    running = next
  }
  assert.deepEqual(await aboutMembers(peer), [])
})

test('after an install in place, old processes leave the member to a new one', async (t) => {
  const { options } = await peerAndShare(t)
  const directory = folderOf(t)
  const [host, old] = await joinedProcesses(t, 2, options, installBuild(directory))
  const build = installBuild(directory, 'version')
  const fresh = await SharingProcess.start(t, options, build)
  assert.equal(await fresh.call('connection'), 'joined', 'the same protocol attaches immediately')
  await host.end()
  await old.call('userEvent', 'attached again')
  assert.equal(await hostAmong([old, fresh]), fresh)

  // Only the old process remains, and the thread on the disk is not of its build.
  await fresh.end()
  // If that thread starts slowly, the process is isolated before it knows the reason.
  await eventually('the warning about the update', async () =>
    /Folkmoot was updated to .* Restart the process/.test((await old.call('log')).join()),
  )
  assert.equal(await old.call('connection'), 'isolated')
  await SharingProcess.start(t, options, build)
  await old.becomes('joined')
})

test('a process whose release directory is gone attaches to the next process', async (t) => {
  const { peer, options } = await peerAndShare(t)
  const directory = folderOf(t)
  const [host, old] = await joinedProcesses(t, 2, options, installBuild(directory))
  rmSync(directory, { recursive: true })
  await host.kill()
  await old.becomes('isolated')
  const sent = old.call('userEvent', 'queued')
  const fresh = await SharingProcess.start(t, options)
  await sent
  await old.becomes('joined')
  assert.equal(await hostAmong([old, fresh]), fresh)
  await eventually('the event', async () => (await peer.call('heard')).includes('user-event queued'))
})

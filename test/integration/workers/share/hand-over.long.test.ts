/** What must survive when the member moves to another process: events, responses and `connection`. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import {
  assertEventsDelivered,
  hostAmong,
  joinedProcesses,
  peerAndShare,
  SharingProcess,
} from '../../../support/processes/sharing-process.ts'

test('every accepted event is delivered across hand-overs, and new processes are joined', async (t) => {
  const { peer, options } = await peerAndShare(t)
  let [host, sender] = await joinedProcesses(t, 2, options)
  await peer.call('forget', 2)
  // Under load the sender can be ready first. It must stay, because it has the records.
  for (let move = 0; move < 2 && host !== sender; move++) {
    const next = await SharingProcess.start(t, options)
    assert.equal(await next.call('connection'), 'joined')
    await sender.call('startSending', 20, 5, 150)
    await peer.call('startSending', 50, 1, 50)
    await host.end()
    for (const one of [sender, peer]) assert.ok((await one.call('stopSending')) > 0)
    host = await hostAmong([sender, next])
  }
  await assertEventsDelivered([sender, peer])
})

test('events that a killed host process has accepted are delivered or reported', async (t) => {
  const { peer, options } = await peerAndShare(t)
  const [host, ...attached] = await joinedProcesses(t, 3, options)
  await attached[1].call('send', 20)
  await attached[0].call('sendAndKill', 200, host.child.pid ?? Number.NaN)
  for (const one of attached)
    await eventually('restarted', async () => (await one.notices()).includes('restarted '))
  // A report of the next host process can include events that another process already has.
  await assertEventsDelivered([peer, ...attached], 'overcounted')
})

test('a process that is blocked during a hand-over gets all its events, and delays nobody', async (t) => {
  const { peer, options } = await peerAndShare(t)
  const [host, healthy, newest] = await joinedProcesses(t, 3, options)
  await newest.call('forget', 2)
  const unblock = await newest.block(t, true)
  for (let i = 0; i < 40; i++) await healthy.call('send', 1).then(() => healthy.call('stopSending'))
  await host.end()
  assert.equal(await healthy.call('runsMember'), true)
  unblock()
  assert.equal(await newest.call('stopSending'), 1)
  await assertEventsDelivered([peer, healthy, newest])
  assert.deepEqual(await newest.notices(), [])
})

test('a successor that blocks with its claim open does not keep the others from taking over', async (t) => {
  const { options } = await peerAndShare(t)
  const [host, healthy, newest] = await joinedProcesses(t, 3, options)
  const address = await host.call('address')
  const unblock = join(folderOf(t), 'unblock')
  await newest.call('blockWithClaim', join(options.share, 'folkmoot'), unblock)
  await host.end()
  await healthy.call('userEvent', 'first')
  writeFileSync(unblock, '')
  await newest.call('userEvent', 'second')
  assert.equal(await hostAmong([healthy, newest]), healthy)
  assert.equal(await newest.call('address'), address)
})

test('a query can be answered after the member has moved', async (t) => {
  const { peer, options } = await peerAndShare(t)
  const [host, leaving, next] = await joinedProcesses(t, 3, options)
  await peer.call('answerWith', 'here')
  const answers = peer.call('query', 'report', 60_000)
  await eventually('the query', async () => (await leaving.notices()).includes('query report'))
  await leaving.call('leave')
  await host.end()
  await leaving.call('respond', 'first')
  await next.call('respond', 'second')
  assert.deepEqual((await answers).sort(), ['peer here', 'web first'])
})

test('the address and the port of the new host process take effect', async (t) => {
  const { peer, options } = await peerAndShare(t)
  const [host] = await joinedProcesses(t, 1, options)
  // A port that was free a moment ago.
  const probe = await SharingProcess.start(t, { bind: '127.0.0.1:0', threads: 'none' })
  const bind = await probe.call('address')
  await probe.kill()
  const next = await SharingProcess.start(t, { ...options, bind })
  await host.end()
  await eventually('the new address', async () => (await next.call('address')) === bind)
  await eventually('the peer reaches it', () => peer.call('ping', 'web').catch(() => undefined), {
    within: 60_000,
  })
})

test('with the single claim of Windows, a hand-over leaves one member', async (t) => {
  const { options } = await peerAndShare(t)
  const windows = { pipesIn: folderOf(t) }
  const [host, idle, newest] = await joinedProcesses(t, 3, { ...options, share: 'web' }, windows)
  const address = await host.call('address')
  await host.end()
  const later = await SharingProcess.start(t, { ...options, share: 'web' }, windows)
  for (const one of [idle, newest, later]) {
    await one.call('userEvent', 'works')
    assert.equal(await one.call('address'), address)
  }
  await hostAmong([idle, newest, later])
})

/**
 * What can go wrong between processes that share a member. Each fault has an error that names its
 * cause, or costs only the process that has it.
 */
import assert from 'node:assert/strict'
import { chownSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import {
  joinedProcesses,
  peerAndShare,
  type Scope,
  SharingProcess,
  shareFolder,
} from '../../../support/processes/sharing-process.ts'

function optionsFor(t: Scope): ClusterOptions & { share: string } {
  return { share: shareFolder(t), nodeName: 'web', bind: '127.0.0.1:0' }
}

const refused = (message: RegExp, code = 'ERR_SHARE_FAILED') => ({ code, message })

test('a process with another name, label or user is refused with the reason', async (t) => {
  const options = optionsFor(t)
  const first = await Cluster.create(options)
  t.after(() => first.shutdown())
  await assert.rejects(
    Cluster.create({ ...options, nodeName: 'db' }),
    refused(new RegExp(`host process ${process.pid} has the nodeName "web", and this one "db"`)),
  )
  await assert.rejects(
    Cluster.create({ ...options, label: 'blue' }),
    refused(/the label "", and this one "blue"/),
  )
  if (process.getuid?.() !== 0) return
  const foreign = shareFolder(t)
  mkdirSync(join(foreign, 'folkmoot'))
  chownSync(join(foreign, 'folkmoot'), 65_534, 65_534)
  await assert.rejects(
    Cluster.create({ ...options, share: foreign }),
    refused(/belongs to the user 65534.*Set `share` to/),
  )
})

test('bytes that are no mail of a process end only their connection', async (t) => {
  const options = optionsFor(t)
  const first = await SharingProcess.start(t, options)
  const folder = join(options.share, 'folkmoot')
  const path = readdirSync(folder).find((file) => file.endsWith('.member')) ?? ''
  for (const bytes of [
    [0xff, 0xff, 0xff, 0xff],
    [1, 0, 0, 0, 0x7b],
    [2, 0, 0, 0, 0xff, 0x0f],
    [4, 0, 0, 0, 0x6e, 0x75, 0x6c, 0x6c],
    [2, 0, 0, 0, 0x7b, 0x7d],
  ]) {
    const socket = connect(join(folder, path))
    socket.on('error', () => undefined)
    socket.write(Uint8Array.from(bytes))
    await new Promise((resolve) => socket.once('close', resolve))
  }
  assert.ok((await first.call('userEvent', 'alive')) > 0)
})

test('files of killed processes do not block a start', async (t) => {
  const options = optionsFor(t)
  const killed = [await SharingProcess.start(t, options), await SharingProcess.start(t, options)]
  await Promise.all(killed.map((one) => one.kill()))
  const next = await Promise.all([1, 2, 3].map(() => SharingProcess.start(t, options)))
  const addresses = await Promise.all(next.map((one) => one.call('address')))
  assert.equal(new Set(addresses).size, 1)
  const files = () => readdirSync(join(options.share, 'folkmoot'))
  await eventually('the claim, the member and three lifelines remain', () => files().length === 5)
})

test('two processes that cannot find each other never run two members of one port', async (t) => {
  const options = optionsFor(t)
  const first = await SharingProcess.start(t, options)
  const hidden = { ...options, share: shareFolder(t), bind: await first.call('address') }
  await assert.rejects(
    SharingProcess.start(t, hidden),
    refused(
      /If a process of the same share has the port, it has another user, or does not see/,
      'ERR_BIND_FAILED',
    ),
  )
})

test('a process that hangs or is stopped costs only itself', async (t) => {
  const options = optionsFor(t)
  const first = await SharingProcess.start(t, options)
  const [stopped, well] = [await SharingProcess.start(t, options), await SharingProcess.start(t, options)]
  const unblock = await first.block(t)
  await stopped.freeze()
  const names = Array.from({ length: 50 }, (_, i) => `event-${i}`)
  for (const name of names) await well.call('userEvent', name)
  await eventually('all events', async () =>
    (await well.call('heard')).includes(`user-event ${names.at(-1)}`),
  )
  unblock()
  stopped.child.kill('SIGCONT')
  for (const one of [first, stopped]) {
    await eventually('it catches up', async () => {
      const heard = await one.call('heard')
      return names.every((name) => heard.includes(`user-event ${name}`))
    })
  }
})

test('the others notice that the process with the member is stopped, and that it runs again', async (t) => {
  const { options } = await peerAndShare(t)
  const [first, second] = await joinedProcesses(t, 2, options)
  await first.freeze()
  const call = second.call('userEvent', 'unheard')
  await assert.rejects(call, refused(/host process \d+ does not respond/))
  assert.equal(await second.call('connection'), 'isolated')
  first.child.kill('SIGCONT')
  await eventually('it is connected again', async () => (await second.call('connection')) === 'joined')
  assert.ok((await second.call('userEvent', 'heard')) > 0)
})

test('a user without a name can share a member, as in a container', {
  skip: process.getuid?.() !== 0 && 'needs root',
}, async (t) => {
  const options = optionsFor(t)
  const user = { uid: 54_321, gid: 54_321 }
  chownSync(options.share, user.uid, user.gid)
  const processes = [await SharingProcess.fork(t, user), await SharingProcess.fork(t, user)]
  for (const one of processes) await one.call('start', options)
  const [address, other] = await Promise.all(processes.map((one) => one.call('address')))
  assert.equal(address, other)
  await assert.rejects(SharingProcess.start(t, options), refused(/belongs to the user 54321/))
})

test('the folder may go while processes share a member', async (t) => {
  const options = optionsFor(t)
  const first = await SharingProcess.start(t, options)
  const others = [await SharingProcess.start(t, options), await SharingProcess.start(t, options)]
  const address = await first.call('address')
  rmSync(options.share, { recursive: true })
  await first.end()
  for (const one of others) {
    assert.ok((await one.call('userEvent', 'alive')) > 0)
    assert.equal(await one.call('address'), address)
  }
  const late = await SharingProcess.start(t, options)
  assert.equal(await late.call('address'), address)
  rmSync(options.share, { recursive: true })
  await Promise.all([late, ...others].map((one) => one.end()))
})

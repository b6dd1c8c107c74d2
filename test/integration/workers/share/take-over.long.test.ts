/** Another process continues the member when the one that runs it ends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import {
  hostAmong,
  type Scope,
  SharingProcess,
  shareFolder,
} from '../../../support/processes/sharing-process.ts'

const PEER = { ...LOAD_TOLERANT, threads: 'none' } as const

/** Three processes with one member, and two other members. */
async function threeProcesses(t: Scope) {
  const other = await SharingProcess.start(t, { ...PEER, nodeName: 'other', bind: '127.0.0.1:0' })
  const seeds = [await other.call('address')]
  const third = await SharingProcess.start(t, { ...PEER, nodeName: 'third', bind: '127.0.0.1:0', seeds })
  const options = {
    ...LOAD_TOLERANT,
    share: shareFolder(t),
    nodeName: 'web',
    bind: '127.0.0.1:0',
    seeds,
    tags: { role: 'web' },
  }
  const first = await SharingProcess.start(t, options)
  const attached = [await SharingProcess.start(t, options), await SharingProcess.start(t, options)]
  for (const one of [other, third, first, ...attached])
    await eventually('all three members', async () => (await one.call('members')).length === 3)
  return { others: [other, third], first, attached, options }
}

const isAbout = (type: string) => (event: string) => event.startsWith(type)

/**
 * Each of these members sends a user event every few milliseconds, until `during` has settled and
 * all is quiet again. Returns the events of each.
 */
async function whileSending(
  senders: readonly SharingProcess[],
  during: () => Promise<unknown>,
): Promise<string[][]> {
  let isOver = false
  const sent: string[][] = senders.map(() => [])
  const sending = senders.map(async (sender, who) => {
    while (!isOver) {
      const name = `${who}-${sent[who].length}`
      await sender.call('userEvent', name)
      sent[who].push(`user-event ${name}`)
      await new Promise((resolve) => setTimeout(resolve, 25))
    }
  })
  const haveSent = (count: number) => () => sent.every(({ length }) => length > count)
  await eventually('some events', haveSent(5), { every: 5 })
  await during()
  await eventually('events after it', haveSent(Math.max(...sent.map(({ length }) => length)) + 10), {
    every: 5,
  })
  isOver = true
  await Promise.all(sending)
  return sent
}

/** Each event came once, and in the order of its sender. */
async function allOnce(receiver: SharingProcess, sent: readonly string[][]): Promise<void> {
  for (const ofOne of sent) {
    const wanted = new Set(ofOne)
    const heard = async () => (await receiver.call('heard')).filter((event) => wanted.has(event))
    await eventually('all events', async () => (await heard()).length >= ofOne.length)
    assert.deepEqual(await heard(), ofOne)
  }
}

test('a graceful end is seen by nobody, and loses no call', async (t) => {
  const { others, first, attached } = await threeProcesses(t)
  const everybody = [...others, ...attached]
  const [address, ...rest] = await Promise.all([first, ...attached].map((one) => one.call('address')))
  assert.deepEqual(rest, [address, address])
  for (const one of everybody) await one.call('forget', 3)
  const sent = await whileSending(others, async () => {
    const calls = attached.map(async (one) => {
      for (let i = 0; i < 20; i++) await one.call('keys').catch(() => undefined)
      return one.call('userEvent', `of-${one.child.pid}`)
    })
    await first.end()
    await Promise.all(calls)
  })
  for (const one of everybody) {
    await allOnce(one, sent)
    const heard = await one.call('heard')
    assert.deepEqual(
      heard.filter((event) => !event.startsWith('user-event')),
      [],
      (await others[0].call('history', 'web')).join('\n'),
    )
    assert.deepEqual(await one.call('members'), ['other alive', 'third alive', 'web alive'])
  }
  assert.equal(await attached[0].call('address'), address)
  await hostAmong(attached)
})

test('after a crash another process continues with tags, keys, address and events', async (t) => {
  const { others, first, attached, options } = await threeProcesses(t)
  await attached[0].call('setTags', { role: 'web', version: '2' })
  const address = await first.call('address')
  const incarnation = await others[0].call('incarnationOf', 'web')
  for (const one of [...others, ...attached]) await one.call('forget', 3)
  const sent = await whileSending(others, async () => {
    await first.kill()
    // Calls that were under way may fail.
    for (const one of attached)
      await eventually('a call', () => one.call('userEvent', `of-${one.child.pid}`).catch(() => undefined))
  })
  for (const one of attached) {
    await allOnce(one, sent)
    assert.deepEqual(
      // A take-over that lasts 7 s on a busy machine is also reported by `connection`.
      (await one.notices()).filter((event) => !event.startsWith('connection')),
      ['restarted '],
    )
    assert.equal(await one.call('address'), address)
  }
  await hostAmong(attached)
  for (const one of others) {
    await eventually('it is alive', async () => (await one.call('members')).includes('web alive'))
    assert.deepEqual(await one.call('members'), ['other alive', 'third alive', 'web alive'])
    const heard = (await one.call('heard')).filter((event) => !event.startsWith('user-event'))
    assert.ok(heard.length <= 2, `a failure and a join at most, not ${heard}`)
    assert.deepEqual(await one.call('tags', 'web'), { role: 'web', version: '2' })
  }
  assert.ok((await others[0].call('incarnationOf', 'web')) > incarnation)
  const late = await SharingProcess.start(t, options)
  assert.equal(await late.call('address'), address)
})

test('the member leaves with its last process, however many end at once', async (t) => {
  const { others, first, attached } = await threeProcesses(t)
  await others[0].call('forget', 3)
  await Promise.all([first, ...attached].map((one) => one.end()))
  await eventually('it has left', async () => (await others[0].call('members')).includes('web left'))
  const heard = (await others[0].call('heard')).filter(isAbout('member'))
  assert.deepEqual(heard, ['member-leave web'])
})

/** Several processes of a host that have one member. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

test('processes that start at once have one member, and each can use the whole API', async (t) => {
  const share = shareFolder(t)
  const other = await SharingProcess.start(t, { nodeName: 'other', bind: '127.0.0.1:0' })
  const seeds = [await other.call('address')]
  const options = { share, nodeName: 'web', bind: '127.0.0.1:0', seeds, tags: { role: 'web' } }
  const processes = await Promise.all([1, 2, 3, 4].map(() => SharingProcess.start(t, options)))
  const addresses = await Promise.all(processes.map((one) => one.call('address')))
  assert.equal(new Set(addresses).size, 1)
  for (const one of processes)
    await eventually('both members', async () => (await one.call('members')).length === 2)
  assert.deepEqual(await other.call('members'), ['other alive', 'web alive'])

  for (const [i, one] of processes.entries()) await one.call('userEvent', `from-${i}`)
  const events = [0, 1, 2, 3].map((i) => `user-event from-${i}`)
  for (const one of [...processes, other])
    await eventually(`all events, not only ${await one.call('heard')}`, async () => {
      const heard = await one.call('heard')
      return events.every((event) => heard.filter((one) => one === event).length === 1)
    })

  for (const [i, one] of processes.entries()) await one.call('answerWith', `answer ${i}`)
  for (const asker of [other, ...processes]) {
    const answers = await asker.call('query', 'who')
    assert.equal(answers.length, 1)
    assert.match(answers[0], /^web answer \d$/)
  }
  for (const one of processes) {
    const heard = await one.call('heard')
    assert.deepEqual(
      heard.filter((event) => event.startsWith('unanswered')),
      [],
    )
    assert.ok((await one.call('ping', 'other')) > 0)
    assert.equal(await one.call('connection'), 'joined')
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MemberRestart } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { lightMember } from '../../../support/processes/pool.ts'
import { joinedProcesses, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

test('a shared member has restarted when all its processes were gone, and not after a take-over', async (t) => {
  const common = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', restartGrace: 30_000 }
  const peer = await lightMember(t, { ...common, nodeName: 'peer' })
  const restarts: MemberRestart[] = []
  peer.on('member-restart', (restart) => restarts.push(restart))
  const options = { ...common, share: shareFolder(t), nodeName: 'web', seeds: [addressOf(peer)] }
  const [[first, second, third], next] = await Promise.all([
    joinedProcesses(t, 3, options),
    SharingProcess.fork(t),
  ])
  const bind = await first.call('address')
  const incarnation = () => peer.member('web')?.incarnation ?? 0

  for (const end of [() => first.kill(), () => second.kill()]) {
    const before = incarnation()
    await end()
    // A new tag passes through the next host process, and so follows its mark.
    const tags = { after: String(before) }
    await eventually('the tag', async () => {
      await third.call('setTags', tags).catch(() => undefined)
      return peer.member('web')?.tags.after === tags.after
    })
  }
  assert.equal(restarts.length, 0)

  await third.kill()
  await next.call('start', { ...options, bind })
  await eventually('the report', () => restarts.length > 0)
  assert.deepEqual(
    restarts.map(({ name, process }) => [name, process]),
    [['web', undefined]],
  )
})

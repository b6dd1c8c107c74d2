/** `cluster.probe()` with processes that live, stand still and end. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, UnknownMember } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'

test('reports whether a member is alive, and broadcasts its failure', async (t) => {
  const gateway = await Cluster.create({ nodeName: 'gateway', bind: '127.0.0.1:0' })
  t.after(() => gateway.shutdown())
  const start = async (nodeName: string) => {
    const member = await MemberProcess.start(t, { nodeName, bind: '127.0.0.1:0' })
    await member.join([addressOf(gateway)])
    return member
  }
  const [web, other] = [await start('web'), await start('other')]
  await gateway.waitFor({}, 3)
  assert.equal(await gateway.probe('web'), 'alive')
  assert.equal(await gateway.probe('gateway'), 'alive')
  await assert.rejects(gateway.probe('nobody'), UnknownMember)

  await web.kill()
  // A first call may end before it is certain.
  const life = await eventually('a certain result', async () => {
    const result = await gateway.probe('web')
    return result !== 'unknown' && result
  })
  assert.equal(life, 'failed')
  assert.deepEqual(
    gateway.members({ status: 'failed' }).map(({ name }) => name),
    ['web'],
  )
  await eventually('the other member knows it', async () => (await other.listed('failed')).includes('web'))
})

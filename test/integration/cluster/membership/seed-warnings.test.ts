/** The warnings about the address of a seed that has left. They must also appear without a logger. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

/** A member whose only seed has left. */
async function afterLeave(t: TestContext) {
  const bind = `${freshIp()}:7946`
  const warnings: string[] = []
  const onWarning = ({ message }: Error) => {
    if (message.includes(bind) && message.includes('label')) warnings.push(message)
  }
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  const seed = await tolerantMember(t, { nodeName: 'host-1', bind })
  const rejoin = { minInterval: 50, maxInterval: 100 }
  const member = await tolerantMember(t, { nodeName: 'blue', seeds: [bind], rejoin })
  await seed.waitFor({}, 2)
  await seed.leave()
  await seed.shutdown()
  await eventually('the leave arrives', () => member.member('host-1')?.status === 'left')
  const tries = async () => (await member.stats()).gossip['folkmoot.rejoin.tries']
  const waitForAttempts = async () => {
    const before = await tries()
    await eventually('six attempts have passed', async () => (await tries()) > before + 6)
  }
  return { bind, member, warnings, waitForAttempts }
}

test('warns once if a member with another name has the address', async (t) => {
  const { bind, warnings, waitForAttempts } = await afterLeave(t)
  await tolerantMember(t, { nodeName: 'recreated', bind })
  await waitForAttempts()
  await waitForAttempts()
  assert.equal(warnings.length, 1)
  assert.match(warnings[0], /the seed .* no longer responds to the name "host-1"/)
})

test('does not warn while the seed is down, or when it returns', async (t) => {
  const { bind, member, warnings, waitForAttempts } = await afterLeave(t)
  await waitForAttempts()
  await tolerantMember(t, { nodeName: 'host-1', bind })
  await eventually('the seed is back', () => member.member('host-1')?.status === 'alive')
  await waitForAttempts()
  assert.deepEqual(warnings, [])
})

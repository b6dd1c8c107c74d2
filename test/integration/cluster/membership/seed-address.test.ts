/** What runs at the address of a seed that has left. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }

test('a stranger gets one ping for each attempt and no state, and the seed is taken back', async (t) => {
  const bind = `${freshIp()}:7946`
  const seed = await tolerantMember(t, { nodeName: 'seed', bind })
  const rejoin = { minInterval: 50, maxInterval: 100 }
  const member = await tolerantMember(t, { nodeName: 'member', seeds: [bind], rejoin, logger })
  await seed.waitFor({}, 2)
  await seed.leave()
  await seed.shutdown()
  await eventually('the leave arrives', () => member.member('seed')?.status === 'left')

  const tries = async () => (await member.stats()).gossip['folkmoot.rejoin.tries']
  const beforeStart = await tries()
  const stranger = await tolerantMember(t, { nodeName: 'stranger', bind, logger })
  const afterStart = await tries()
  await eventually('two whole attempts have passed', async () => (await tries()) >= afterStart + 3)
  // A Serf agent logs a warning for each of these pings. One attempt may have begun before the start.
  const pings = (await stranger.stats()).gossip['drop.ping-for-another']
  const attempts = (await tries()) - beforeStart + 1
  assert.ok(pings >= 2 && pings <= attempts, `${pings} pings in ${attempts} attempts`)
  assert.deepEqual([stranger.memberCount, member.member('stranger')], [1, undefined])
  await stranger.shutdown()

  await tolerantMember(t, { nodeName: 'seed', bind })
  await eventually('the seed is back', () => member.member('seed')?.status === 'alive')
})

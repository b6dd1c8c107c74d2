import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SeedStatus } from '../../../../src/gossip/join/seed-status.ts'

test('forgets a missing seed once its address is reached', () => {
  const status = new SeedStatus()
  for (const ip of ['127.0.0.1', '127.0.0.2']) status.onFailed('pool', { ip, port: 7946 })
  status.onReached({ ip: '127.0.0.1', port: 7946 })
  assert.deepEqual(status.missing, [{ seed: 'pool', address: '127.0.0.2:7946' }])
})

for (const [dnsCode, reason] of [
  ['ENOTFOUND', 'empty'],
  ['ENODATA', 'empty'],
  ['ETIMEOUT', 'unresolved'],
])
  test(`counts a name that DNS answers with ${dnsCode} as ${reason}`, () => {
    const status = new SeedStatus()
    status.onEnd([{ seed: 'pool', addresses: [], reached: false, own: false, error: 'no', dnsCode }])
    assert.deepEqual(status.gauges(false), { [`seeds.unreached{reason=${reason}}`]: 1 })
  })

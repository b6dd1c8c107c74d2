/** A `bind` that replaces the one of `consulPool()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consulPool } from 'folkmoot/consul'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

for (const [port, count] of [
  ['', 1],
  [':7946', 0],
] as const) {
  test(`${count === 0 ? 'does not warn' : 'warns'} of Consul's port for the address IP${port}`, async (t) => {
    const warnings: string[] = []
    const logger = { debug() {}, info() {}, warn: (text: string) => warnings.push(text), error() {} }
    const pool = consulPool({ datacenter: 'dc1', nodeName: 'web-1' })
    await startMember(t, { ...pool, bind: `${freshIp()}${port}`, threads: undefined, logger })
    assert.equal(warnings.filter((text) => text.includes('add :8301 to bind')).length, count)
  })
}

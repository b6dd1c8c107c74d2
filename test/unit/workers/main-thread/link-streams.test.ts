/** The address from which a link leaves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sourceAddress } from '../../../../workers/main-thread/link-streams.ts'

const HOST_IPS = ['127.0.0.1', '::1', '10.0.0.1', '10.5.0.1', '10.5.0.2', 'fd00::1']

test('a link leaves from the bound address, or else from one that cidrsAllowed accepts', () => {
  const cases: [bind: string, advertise: string, cidrs: string[], to: string, source: string | undefined][] =
    [
      ['10.5.0.1', '', [], '10.5.0.9', '10.5.0.1'],
      ['10.5.0.1', '', [], 'fd00::9', undefined],
      ['127.0.0.1', '', [], '10.5.0.9', undefined],
      ['0.0.0.0', '10.5.0.2', [], '10.5.0.9', undefined],
      ['0.0.0.0', '10.5.0.2', ['10.5.0.0/24'], '10.5.0.9', '10.5.0.2'],
      ['0.0.0.0', '', ['10.5.0.0/24'], '10.5.0.9', undefined],
      ['0.0.0.0', '10.0.0.77', ['10.0.0.0/24'], '10.0.0.9', '10.0.0.1'],
      ['eth1', '', ['10.0.0.0/24', '127.0.0.0/8'], '10.0.0.9', '10.0.0.1'],
      ['::', '', ['10.0.0.0/24', 'fd00::/8'], 'fd00::9', 'fd00::1'],
    ]
  for (const [bindIp, advertiseIp, cidrsAllowed, to, source] of cases)
    assert.equal(
      sourceAddress({ bindIp, advertiseIp, cidrsAllowed }, to, () => HOST_IPS),
      source,
      `${bindIp} to ${to}`,
    )
})

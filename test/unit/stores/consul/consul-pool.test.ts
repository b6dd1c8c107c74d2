/**
 * The options of `consulPool()`: what Consul reads of a node follows from its name, and
 * cannot be changed.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { InvalidOption } from '../../../../src/index.ts'
import { WITHOUT_LINKS } from '../../../../src/options/options.ts'
import { consulPool } from '../../../../src/stores/consul/index.ts'
import { checkout } from '../../../support/checkout.ts'

const YEAR_MS = 365 * 86_400_000

const pool = (nodeName: string, datacenter = 'dc1') => consulPool({ datacenter, nodeName })

describe('consulPool()', () => {
  test('gives a node the same id at each start, and each name another one', () => {
    const idOf = (nodeName: string, datacenter?: string) => pool(nodeName, datacenter).fixedTags?.id ?? ''
    assert.match(idOf('web-1'), /^[\da-f]{8}-[\da-f]{4}-8[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/)
    assert.equal(idOf('web-1'), idOf('web-1', 'DC1'))
    const ids = [idOf('web-1'), idOf('web-2'), idOf('web-1', 'dc2')]
    assert.equal(new Set(ids).size, 3)
  })

  test('reports the version of this package', () => {
    const manifest = readFileSync(join(checkout, 'package.json'), 'utf8')
    assert.equal(pool('web-1').fixedTags?.build, `${JSON.parse(manifest).version}:folkmoot`)
  })

  test('has no links and ignores old events, like an agent of Consul', () => {
    assert.equal(Reflect.get(pool('web-1'), WITHOUT_LINKS), true)
    assert.equal(pool('web-1').ignoreOldEvents, true)
  })

  test('forgets a failed node when Consul does', () => {
    assert.equal(pool('web-1').reconnectTimeout, 72 * 3_600_000)
    assert.equal(pool('web-1').reapRules, undefined)
    for (const after of [1, YEAR_MS]) {
      const { reapRules } = consulPool({
        datacenter: 'dc1',
        nodeName: 'a',
        forgetAfter: after,
        tags: { zone: 'a' },
      })
      assert.deepEqual(reapRules, [{ tags: { rc_tm: `${after}ms` }, after }])
    }
  })

  test('refuses an option that it does not have', () => {
    const options = { datacenter: 'dc1', nodeName: 'a', forgetAftr: 60_000 }
    assert.throws(() => consulPool(options), { name: 'InvalidArgument', message: /forgetAftr/ })
  })

  test('refuses tags that Consul reads, and names that are missing', () => {
    const wrong: [unknown, string][] = [
      [{ datacenter: 'dc1' }, 'nodeName'],
      [{ datacenter: 'dc1', nodeName: '' }, 'nodeName'],
      [{ nodeName: 'a' }, 'datacenter'],
      [{ datacenter: 'dc1', nodeName: 'a', tags: { rc_tm: '1s' } }, 'tags.rc_tm'],
      [{ datacenter: 'dc1', nodeName: 'a', forgetAfter: 1.5 }, 'forgetAfter'],
      [{ datacenter: 'dc1', nodeName: 'a', forgetAfter: YEAR_MS + 1 }, 'forgetAfter'],
      [{ datacenter: 'dc 1', nodeName: 'a' }, 'datacenter'],
      [{ datacenter: 'dc1', nodeName: 'a', tags: { role: 'consul' } }, 'tags.role'],
      [{ datacenter: 'dc1', nodeName: 'a', tags: { id: 'x' } }, 'tags.id'],
      [{ datacenter: 'dc1', nodeName: 'a', forgetAfter: 0 }, 'forgetAfter'],
    ]
    for (const [options, option] of wrong)
      assert.throws(
        () => Reflect.apply(consulPool, undefined, [options]),
        (error) => error instanceof InvalidOption && error.option === option,
        option,
      )
    assert.equal(
      consulPool({ datacenter: 'dc1', nodeName: 'a', forgetAfter: 60_000 }).fixedTags?.rc_tm,
      '60000ms',
    )
  })
})

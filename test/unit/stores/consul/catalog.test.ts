/** The operations that bring Consul's catalog to what a node wants. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  planCorrections,
  validateHealth,
  validateServices,
  warningsOf,
} from '../../../../src/stores/consul/catalog.ts'

const wanted = validateServices('consul', [{ name: 'shop', port: 80, tags: ['v2'], meta: { a: '1' } }])
const [shop] = wanted
/** The same service as Consul shows it, with further fields. */
const shown = {
  ...shop,
  Weights: { Passing: 1 },
  CreateIndex: 7,
  Meta: { 'external-source': 'folkmoot', a: '1' },
}
const none = new Map()

describe('corrections of the catalog', () => {
  test('are none where all is as wanted', () => {
    assert.deepEqual(planCorrections('web-1', wanted, none, { Services: { shop: shown } }, []), [])
  })

  test('write what is missing or different', () => {
    const expected = [[{ Service: { Verb: 'set', Node: 'web-1', Service: shop } }]]
    assert.deepEqual(planCorrections('web-1', wanted, none, { Services: {} }, []), expected)
    const changed = { Services: { shop: { ...shown, Port: 81 } } }
    assert.deepEqual(planCorrections('web-1', wanted, none, changed, []), expected)
  })

  test('take out services of a former process, and leave those of others alone', () => {
    const Services = {
      shop: shown,
      old: { ID: 'old', Service: 'shop', Meta: { 'external-source': 'folkmoot' } },
      theirs: { ID: 'theirs', Service: 'db', Meta: {} },
    }
    assert.deepEqual(planCorrections('web-1', wanted, none, { Services }, []), [
      [{ Service: { Verb: 'delete', Node: 'web-1', Service: { ID: 'old', Service: 'shop' } } }],
    ])
  })

  test('delete a renamed service in a transaction of its own, and restore its check with it', () => {
    const health = new Map([['shop', validateHealth('critical', '')]])
    const found = { Services: { shop: { ...shown, Service: 'store' } } }
    const checks = [{ CheckID: 'service:shop', Status: 'critical', Output: '' }]
    const [first, second] = planCorrections('web-1', wanted, health, found, checks)
    assert.deepEqual(first, [
      { Service: { Verb: 'delete', Node: 'web-1', Service: { ID: 'shop', Service: 'store' } } },
    ])
    assert.deepEqual(second.flatMap(Object.keys), ['Service', 'Check'])
  })

  test('fill transactions of up to 64 operations, and never part a service from its check', () => {
    const names = Array.from({ length: 40 }, (_, n) => `shop-${n}`)
    const many = validateServices(
      'consul',
      names.map((name) => ({ name })),
    )
    const health = new Map(names.slice(1).map((name) => [name, validateHealth('critical', '')]))
    const sizes = planCorrections('web-1', many, health, { Services: {} }, []).map(({ length }) => length)
    assert.deepEqual(sizes, [63, 16])
  })

  test('keep a check only while a service has a health of its own', () => {
    const found = { Services: { shop: shown } }
    const health = new Map([['shop', validateHealth('warning', 'slow')]])
    const [[set]] = planCorrections('web-1', wanted, health, found, [])
    const Check = {
      Node: 'web-1',
      CheckID: 'service:shop',
      Name: 'shop says',
      Status: 'warning',
      Output: 'slow',
      ServiceID: 'shop',
      // Consul looks up the right by this name.
      ServiceName: 'shop',
    }
    assert.deepEqual(set, { Check: { Verb: 'set', Check } })
    assert.deepEqual(planCorrections('web-1', wanted, health, found, [Check]), [])
    assert.deepEqual(planCorrections('web-1', wanted, none, found, [Check]).flat(), [
      {
        Check: {
          Verb: 'delete',
          Check: { Node: 'web-1', CheckID: 'service:shop', ServiceID: 'shop', ServiceName: 'shop' },
        },
      },
    ])
  })
})

test('services are checked, and the error names what is wrong', () => {
  const wrong: [unknown, RegExp][] = [
    ['shop', /must be a list/],
    [[{}], /needs a name/],
    ...Object.entries({ id: ['', 5], port: [-1, 1.5, '80'], address: [5], tags: ['v2', [5]] }).flatMap(
      ([field, values]) =>
        values.map((value): [unknown, RegExp] => [
          [{ name: 'shop', [field]: value }],
          new RegExp(`the ${field} of`),
        ]),
    ),
    [[{ name: 'shop', port: 70_000 }], /port of the service shop must be/],
    [[{ name: 'shop', prot: 80 }], /prot of the service shop must be omitted/],
    [[{ name: 'shop' }, { name: 'shop' }], /two services have the id "shop"/],
  ]
  for (const [services, message] of wrong)
    assert.throws(() => validateServices('consul', services), { message })
})

test('accepts the highest port, and only a known status with a text', () => {
  assert.equal(validateServices('consul', [{ name: 'shop', port: 65_535 }])[0].Port, 65_535)
  assert.throws(() => validateHealth('fine', ''), /the status must be/)
  assert.throws(() => validateHealth('passing', 5), /the note must be/)
})

test('warns of services that DNS does not find', () => {
  const names = ['shop', 'shop-2', 'shop.v1', 'shop_2', 'x'.repeat(64)]
  const warnings = warningsOf(
    validateServices(
      'consul',
      names.map((name) => ({ name })),
    ),
  )
  assert.deepEqual(
    warnings.map((warning) => /"(.*)"/.exec(warning)?.[1]),
    names.slice(2),
  )
})

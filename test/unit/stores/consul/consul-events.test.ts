/** Events of `consul event`: their form on the wire, and for which nodes they are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateServices } from '../../../../src/stores/consul/catalog.ts'
import { consulEventIn } from '../../../../src/stores/consul/consul-events.ts'
import { msgpack } from '../../../../src/typed/msgpack.ts'
import { Patterns } from '../../../../src/wire/filters/tag-filters.ts'

const services = validateServices('consul', [{ name: 'shop', tags: ['v2', 'eu'] }])

const encoded = (event: object) => Uint8Array.from(Buffer.from(msgpack.encode(event)))

test('an event is for the nodes, services and tags that its filters match', () => {
  const isFor = (filters: Record<string, string>) => {
    const event = { ID: 'an id', n: 'deploy', p: Uint8Array.of(255, 0), v: 1, ...filters }
    const found = consulEventIn(encoded(event), 'web-1', services, new Patterns())
    if (found !== undefined)
      assert.deepEqual(found, { id: 'an id', name: 'deploy', payload: Uint8Array.of(255, 0) })
    return found !== undefined
  }
  for (const filters of [{}, { nf: '^web' }, { sf: 'shop' }, { sf: 'sh', tf: '^v2$' }])
    assert.ok(isFor(filters))
  for (const filters of [{ nf: 'db' }, { sf: 'bank' }, { sf: 'shop', tf: 'v3' }, { n: '_rexec' }])
    assert.ok(!isFor(filters))
})

test('malformed events are ignored', () => {
  const whole = encoded({ ID: 'an id', n: 'deploy' })
  for (let length = 0; length < whole.length; length++)
    assert.equal(consulEventIn(whole.subarray(0, length), 'web-1', services, new Patterns()), undefined)
})

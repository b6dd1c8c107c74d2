/** Which members can confirm a join with the option `confirmedBy`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requiredMembers } from '../../../../src/gossip/join/confirmed-by.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { alive, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'
import { textOf } from '../../../support/text.ts'

const SERVER = { role: 'server', zone: 'a' }

for (const [confirmedBy, expected] of [
  [{ tags: { role: 'server' } }, ['one:7001', 'two:7002']],
  [{ tags: SERVER }, ['one:7001']],
  [{ name: 'web' }, ['web:7003']],
  [{ name: 'web', tags: { role: 'server' } }, []],
  [{ name: 'self' }, []],
  [{ name: 'suspected' }, []],
] as const)
  test(`finds the other live members that match ${JSON.stringify(confirmedBy)}`, () => {
    const lone = new LoneGossip({ confirmedBy, tags: SERVER })
    const tags = { one: SERVER, two: { ...SERVER, zone: 'b' }, web: { role: 'web' }, suspected: SERVER }
    for (const [index, [name, own]] of Object.entries(tags).entries())
      lone.receive(alive({ incarnation: 1, name, port: 7_001 + index, meta: encodeTags(own, 5) }))
    lone.receive(suspect('suspected', 1, 'one'))
    const found = requiredMembers(lone.gossip.context)
    assert.deepEqual(
      found.map(({ name, address }) => `${textOf(name)}:${address.port}`),
      expected,
    )
  })

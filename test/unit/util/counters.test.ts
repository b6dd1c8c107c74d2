/** Counters with names from the network. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CappedNames, Counters, MAX_COUNTED_NAMES } from '../../../src/util/counters.ts'
import { utf8 } from '../../support/text.ts'

test('counts the first hundred names separately, and all others together', () => {
  const counters = new Counters()
  const names = new CappedNames(counters, 'serf.events.name')
  const count = (name: string) => {
    const bytes = utf8(`..${name}..`)
    names.count(bytes, 2, bytes.length - 2)
  }
  for (const name of ['a', 'b', 'a', 'a', '', 'ab', 'b', '']) count(name)
  const found = (name: string) => counters.get(`serf.events.name{name=${name}}`)
  assert.deepEqual(['a', 'b', '', 'ab'].map(found), [3, 2, 2, 1])
  for (let i = 0; i < MAX_COUNTED_NAMES; i++) count(`name-${i}`)
  assert.equal(found('other'), 4)
})

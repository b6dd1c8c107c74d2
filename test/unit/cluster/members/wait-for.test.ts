/** The promises of `waitFor()`. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { MemberWaits } from '../../../../src/cluster/members/wait-for.ts'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import { memberRecord } from '../../../support/member-record.ts'

test('resolves when enough members match, and then keeps nothing', async () => {
  const members = [memberRecord('a'), memberRecord('b', 'left')]
  const { signal } = new AbortController()
  const waits = new MemberWaits((filter) =>
    members.filter(({ status }) => status === (filter?.status ?? status)),
  )
  assert.deepEqual(await waits.until(({ name }) => name === 'b', 1), [members[1]])
  const two = waits.until({}, 2, { signal })
  waits.evaluate()
  assert.equal(waits.isEmpty, false)
  members.push(memberRecord('c'))
  waits.evaluate()
  assert.deepEqual(
    [await two, waits.isEmpty, getEventListeners(signal, 'abort')],
    [[members[0], members[2]], true, []],
  )
})

test('rejects for bad arguments, a selector that throws and a signal', async () => {
  const waits = new MemberWaits(() => ['a'])
  for (const args of [
    [null, 1],
    ['a', 1],
    [{}, 0],
    [{}, 1.5],
    [{}, 1, { unknown: 1 }],
  ])
    await assert.rejects(Reflect.apply(waits.until, waits, args), InvalidArgument)
  await assert.rejects(
    waits.until(() => JSON.parse(''), 1),
    SyntaxError,
  )
  await assert.rejects(waits.until({}, 1, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  assert.equal(waits.isEmpty, true)
})

test('takes 1,024 calls, and rejects them and later ones at its end', async () => {
  const waits = new MemberWaits(() => [])
  const error = new RangeError()
  const wait = () => waits.until({}, 1).catch((thrown: unknown) => thrown)
  const all = Array.from({ length: 1_024 }, wait)
  assert.ok((await wait()) instanceof InvalidArgument)
  waits.end(error)
  assert.deepEqual(new Set(await Promise.all([...all, wait()])), new Set([error]))
})

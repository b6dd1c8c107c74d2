/** The turns of `pick()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RoundRobin } from '../../../../src/cluster/members/round-robin.ts'
import type { Member } from '../../../../src/mail/member.ts'
import { memberRecord } from '../../../support/member-record.ts'

const listOf = (names: string): readonly Member[] => [...names].map((name) => memberRecord(name))
const picked = (turns: RoundRobin, members: readonly Member[], times: number) =>
  Array.from({ length: times }, () => turns.next(members)?.name).join('')

test('picks each member in turn, from a random start', () => {
  assert.equal(picked(new RoundRobin(() => 0), listOf('abc'), 7), 'abcabca')
  assert.equal(picked(new RoundRobin(() => 200), listOf('abc'), 4), 'cabc')
  assert.equal(picked(new RoundRobin(() => 0), listOf(''), 1), '')
  assert.equal(picked(new RoundRobin(() => 0), listOf('a'), 2), 'aa')
})

test('continues with the least recently picked members when the list changes', () => {
  const turns = new RoundRobin(() => 0)
  const seen = Array.from({ length: 6 }, () => picked(turns, listOf('ab'), 1)).join('')
  assert.equal(seen, 'ababab')
  assert.equal(picked(turns, listOf('abc'), 4), 'cabc')
})

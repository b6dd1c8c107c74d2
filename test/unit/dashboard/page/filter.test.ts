import assert from 'node:assert/strict'
import { test } from 'node:test'
import { matchesAll, parseFilter, searchableOf } from '../../../../src/dashboard/page/filter.ts'
import { memberRecord } from '../../../support/member-record.ts'

const MEMBERS = [
  ['one', 'alive', { role: 'db' }],
  ['two', 'alive', { role: 'db-copy', note: 'Two  words' }],
  ['six', 'failed', { subrole: 'db', key: 'x=y=', 역할: '주 서버' }],
  ['n=1', 'half-open', { team: '결제 팀', size: '27" "x', '-lines': '1\n2' }],
  ['9', 'draining', { draining: 'true', team: '결제' }],
  ['8', 'left', { draining: 'true', 도시: '서울'.normalize('NFD') }],
] as const

for (const [filter, expected] of [
  ['role=db', 'one'],
  ['ROLE=DB', 'one'],
  ['-role=db', 'two six n=1 9 8'],
  ['role=d', ''],
  ['=d', ''],
  ['role=', 'one two'],
  ['key=x=y=', 'six'],
  ['key=x=', ''],
  ['db', 'one two six'],
  ['a', 'n=1 9 8'],
  ['draining', '9'],
  ['draining=true', '9 8'],
  ['서울', '8'],
  ['주'.normalize('NFD'), 'six'],
  ['fail', ''],
  ['alive', 'one two'],
  ['-alive -half-open -draining', 'six 8'],
  ['note="two  words"', 'two'],
  ['-"역할=주 서버" db', 'one two'],
  ['"two  w', 'two'],
  ['db-copy', 'two'],
  ['n=1', 'n=1'],
  ['team=결제 팀', 'n=1'],
  ['team=결제', '9'],
  ['team=결제 팀장', ''],
  ['"team=결제" 팀', ''],
  ['team=결제 draining', '9'],
  [' half-open  size=27" "x team=결제 팀 ', 'n=1'],
  ['-team=결제 팀 team=', '9'],
  ['note=Two  words', 'two'],
  ['-lines=1\\n2', 'n=1'],
  ['0.1:79 - ""', 'one two six n=1 9 8'],
])
  test(`the filter ${filter} matches ${expected || 'no member'}`, () => {
    const searchables = MEMBERS.map(([name, , tags]) => {
      const { protocol, ...member } = memberRecord(name)
      const versions = { serf: protocol, memberlist: protocol }
      return searchableOf({ ...member, tags, versions, changedAt: null, isFirstSighting: false })
    })
    const terms = parseFilter(filter, searchables)
    const found = MEMBERS.filter(([, status], i) => matchesAll(terms, searchables[i], status))
    assert.equal(found.map(([name]) => name).join(' '), expected)
  })

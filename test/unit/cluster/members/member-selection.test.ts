/** The caches of member filters, and the changes of owners. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MemberFilter } from '../../../../src/cluster/event-types.ts'
import { keyOf, MemberSelection } from '../../../../src/cluster/members/member-selection.ts'
import { OwnerChanges } from '../../../../src/cluster/members/owner-changes.ts'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import type { Member } from '../../../../src/mail/member.ts'
import { memberRecord } from '../../../support/member-record.ts'

test('returns the same list for a filter, until 64 others were used', () => {
  const [selection, members] = [new MemberSelection(), [memberRecord('a'), memberRecord('b')]]
  assert.equal(selection.select(members, {}), members)
  const first = selection.select(members, { name: 'a' })
  for (let i = 1; i <= 64; i++) {
    selection.select(members, { name: String(i) })
    assert.deepEqual(selection.select(members, { name: 'a' }) === first, i < 64)
  }
})

test('tests only the members that have changed, also after a look-up by name', () => {
  let tested = ''
  const selection = new MemberSelection()
  const member = (name: string) => ({
    name,
    tags: {},
    get status() {
      tested += name
      return 'alive' as const
    },
  })
  const [a, b, c, e, f] = [...'abcef'].map(member)
  for (const [members, expected] of [
    [[a, b, c, e, f], 'abcef'],
    [[b], ''],
    [[a, c, member('d'), member('e'), f, member('g')], 'deg'],
  ] as const) {
    tested = ''
    selection.select(members, { name: 'a' })
    assert.equal(selection.select(members, { status: 'alive' }).length, members.length)
    assert.equal(tested, expected)
  }
})

test('gives filters the same key only if they are equal, whichever came before', () => {
  const filters: MemberFilter[] = [
    {},
    { name: 'a' },
    { status: 'alive' },
    { ready: true },
    { ready: false },
    { tags: { role: 'web' } },
    { tags: { role: 'db' } },
    { tags: { zone: 'web' } },
    { tags: { role: undefined } },
    { tags: { role: 'web', zone: 'a' } },
  ]
  for (const one of filters)
    for (const other of filters) assert.equal(keyOf(one) === keyOf(structuredClone(other)), one === other)
  keyOf({ tags: { role: 'web' } })
  assert.equal(keyOf({ tags: Object.create({ role: 'web' }) }), keyOf({}), 'inherited tags do not count')
})

test('notices that the caller has changed its filter', () => {
  const members = ['web', 'db'].map((role) => ({ ...memberRecord(role), tags: { role } }))
  const [selection, filter] = [new MemberSelection(), { tags: { role: 'web' } }]
  assert.deepEqual(selection.select(members, filter), [members[0]])
  filter.tags.role = 'db'
  assert.deepEqual(selection.select(members, filter), [members[1]])
})

test('rejects a filter that no member can match', () => {
  for (const filter of [{ status: 'dead' }, { ready: 1 }, { tags: 'web' }, { unknown: 1 }] as object[])
    assert.throws(() => new MemberSelection().select([], filter), InvalidArgument)
})

for (const [scope, expected] of [
  [undefined, '0111111100'],
  ['alive', '0111111110'],
  ['all', '0111111111'],
] as const)
  test(`reports the changes of owners among ${scope ?? 'ready'} members`, () => {
    const selection = new MemberSelection<Member>()
    let member = memberRecord('b')
    const other = memberRecord('a')
    const changes = new OwnerChanges((filter) => selection.select([other, member], filter))
    const after = (change: Partial<Member>) => {
      member = { ...member, ...change }
      if (scope) changes.include(scope)
      return Number(changes.update())
    }
    assert.equal(after({}), 1)
    const steps: Partial<Member>[] = [
      { incarnation: 2 },
      { name: 'c' },
      { address: '127.0.0.2' },
      { port: 1 },
      { tags: { k: '1' } },
      { tags: { k: '2' } },
      { tags: {} },
      { tags: { draining: 'true' } },
      { status: 'leaving' },
      { status: 'left' },
    ]
    assert.deepEqual(steps.map(after).join(''), expected)
    changes.forget()
    assert.deepEqual([after({}), after({})], [1, 0])
  })

test('finds a member ready unless it is gone, tagged, or known to drain', () => {
  const tagged = ['starting', 'draining', 'host-stalled'].map((tag) => ({
    ...memberRecord(tag),
    tags: { [tag]: 'true' },
  }))
  const [selection, members] = [
    new MemberSelection(),
    [memberRecord('a'), memberRecord('b'), memberRecord('c', 'left'), ...tagged],
  ]
  assert.deepEqual(
    [undefined, 'a', 'b'].map((draining) =>
      selection
        .select(members, { ready: true }, draining)
        .map(({ name }) => name)
        .join(),
    ),
    ['a,b', 'b', 'a'],
  )
})

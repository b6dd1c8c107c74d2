import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { ownerOf, ownersOf as rankedOwners } from '../../../../src/cluster/members/owner.ts'
import { Cluster } from '../../../../src/index.ts'
import type { Member } from '../../../../src/mail/member.ts'
import { eventually } from '../../../support/eventually.ts'
import fc from '../../../support/fast-check.ts'
import { memberRecord } from '../../../support/member-record.ts'

const members = Array.from({ length: 10 }, (_, i) => memberRecord(`web-${i}`))
const keys = Array.from({ length: 10_000 }, (_, i) => `user-${i}`)
const ownersOf = (candidates: readonly Member[]) => keys.map((key) => ownerOf(key, candidates)?.name)

// Members of all versions must agree.
test('gives known keys the same owners in every version', () => {
  const named = ['anna', 'bert', 'cleo', 'Zoë'].map((name) => memberRecord(name))
  const known = ['', 'a', 'nightly report', 'user-1', 'Schlüssel', '열쇠'].map(
    (key) => ownerOf(key, named)?.name,
  )
  // These owners were computed by another implementation, in another language.
  assert.deepEqual(known, ['bert', 'cleo', 'bert', 'cleo', 'Zoë', 'bert'])
})

/** The score as the header of `owner.ts` defines it. */
function scoreOf(name: string, key: string): number {
  let hash = 0x811c9dc5
  for (const byte of Buffer.from(`${name}\0${key}`)) hash = Math.imul(hash ^ byte, 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

function namesByScore(key: string, list: readonly { name: string }[]): string[] {
  return list
    .map(({ name }) => ({ name, score: scoreOf(name, key) }))
    .sort((a, b) => b.score - a.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}

const listOf = (count: number, prefix = 'web') =>
  Array.from({ length: count }, (_, i) => ({ name: `${prefix}-${i}` }))

test('ranks any key among any number of members by the defined score', () => {
  const lists = [1, 2, 5, 31, 32, 129, 600].flatMap((count) => [listOf(count), listOf(count, '서버')])
  const anyKey = fc.oneof(
    fc.string(),
    fc.string({ unit: 'binary' }),
    fc.constantFrom('__proto__', 'constructor', '7', '07', '\ud800', '\u0080', '\u007f'),
    fc.tuple(fc.constantFrom('k', '열'), fc.integer({ min: 126, max: 500 })).map(([one, n]) => one.repeat(n)),
  )
  fc.assert(
    fc.property(fc.constantFrom(...lists), anyKey, fc.constantFrom(1, 3, 128, 129), (list, key, count) => {
      const expected = namesByScore(key, list)
      assert.equal(ownerOf(key, list)?.name, expected[0])
      assert.deepEqual(
        rankedOwners(key, count, list).map(({ name }) => name),
        expected.slice(0, count),
      )
      assert.equal(ownerOf(key, list)?.name, expected[0], 'the second time')
    }),
    { numRuns: 400 },
  )
})

test('computes the owner of a short key again only after 4,096 other keys', (t) => {
  const list = listOf(32)
  const encode = t.mock.method(TextEncoder.prototype, 'encodeInto')
  const isComputed = (key: string, among = list) => {
    encode.mock.resetCalls()
    ownerOf(key, among)
    return encode.mock.callCount() > 0
  }
  assert.equal(isComputed('열쇠'), true)
  for (let i = 1; i < 4_096; i++) ownerOf(keys[i], list)
  assert.equal(isComputed('열쇠'), false)
  assert.equal(isComputed('열쇠', [...list]), true, 'in a new list')
  ownerOf('one more', list)
  assert.equal(isComputed('열쇠'), true)
  const long = '열'.repeat(129)
  assert.deepEqual([isComputed(long), isComputed(long)], [true, true])
})

test('ignores the order of the candidates', () => {
  assert.deepEqual(ownersOf(members), ownersOf([...members].reverse()))
})

test('returns undefined without candidates', () => {
  assert.equal(ownerOf('a', []), undefined)
})

test('spreads keys evenly', () => {
  const counts = new Map<string | undefined, number>()
  for (const name of ownersOf(members)) counts.set(name, (counts.get(name) ?? 0) + 1)
  assert.equal(counts.size, members.length)
  // 1,000 keys for each member are expected. A tenth more or less is more than three
  // standard deviations.
  for (const count of counts.values()) assert.ok(count > 900 && count < 1_100, `${count} of 10,000`)
})

test('moves only the keys of a member that is gone', () => {
  const before = ownersOf(members)
  const after = ownersOf(members.filter(({ name }) => name !== 'web-3'))
  for (const [i, name] of before.entries()) if (name !== 'web-3') assert.equal(after[i], name)
})

test('ranks members in the order in which they would become the owner', () => {
  for (const key of keys.slice(0, 200)) {
    const expected: Member[] = []
    for (let rest = members; rest.length > 0; rest = rest.filter((one) => !expected.includes(one)))
      expected.push(ownerOf(key, rest) ?? assert.fail())
    for (const count of [1, 3, 10, 11, Number.POSITIVE_INFINITY])
      assert.deepEqual(rankedOwners(key, count, members), expected.slice(0, count))
  }
  assert.deepEqual(rankedOwners('a', 2, []), [])
})

test('ranks members with equal scores by name', () => {
  // These names have the same FNV-1a hash, and so the same score for every key.
  const tied = ['liquid', 'costarring'].map((name) => memberRecord(name))
  assert.equal(ownerOf('a', tied)?.name, 'costarring')
  assert.equal(ownerOf('a', tied.toReversed())?.name, 'costarring')
  assert.deepEqual(rankedOwners('a', 1, tied), [tied[1]])
  assert.deepEqual(rankedOwners('a', 2, tied), tied.toReversed())
})

test('owners() applies its filter and checks its arguments', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  assert.deepEqual(cluster.owners('a', 2, { tags: {} }), [cluster.localMember()])
  await cluster.setTags({ draining: 'true' })
  assert.deepEqual(cluster.owners('a', 2, { tags: {} }), [])
  assert.deepEqual(cluster.owners('a', 2, { tags: {}, status: 'alive', ready: undefined }), [
    cluster.localMember(),
  ])
  for (const args of [[1, 1], ['a'], ['a', 0], ['a', 1.5], ['a', '2'], ['a', 1, { role: 'db' }]])
    assert.throws(() => Reflect.apply(cluster.owners, cluster, args), { code: 'ERR_INVALID_ARGUMENT' })
})

test('publishes changes of owners on a diagnostics channel, without a listener', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  const published: unknown[] = []
  const add = (message: unknown) => published.push(message)
  subscribe('folkmoot:owners-changed', add)
  t.after(() => unsubscribe('folkmoot:owners-changed', add))
  await cluster.setTags({ role: 'web' })
  await eventually('owners are published', () => published.length > 0)
})

test('gives the same owners on all members, and reports changes', async (t) => {
  const create = (nodeName: string) =>
    Cluster.create({ nodeName, profile: 'local', bind: '127.0.0.1:0', threads: 'none' })
  const [one, two] = await Promise.all([create('one'), create('two')])
  t.after(() => Promise.all([one.shutdown(), two.shutdown()]))
  assert.equal(one.owner('a', { tags: {} })?.name, 'one')
  const changes: string[] = []
  one.on('owners-changed', ({ members: ready }) => changes.push(ready.map(({ name }) => name).join()))
  await two.join([`127.0.0.1:${one.localMember().port}`])
  await eventually('both are known', () => changes.at(-1) === 'one,two')
  const some = keys.slice(0, 100)
  assert.deepEqual(
    some.map((key) => one.owner(key, { tags: {} })?.name),
    some.map((key) => two.owner(key, { tags: {} })?.name),
  )
  assert.equal(one.owner('a', { tags: { role: 'none' } }), undefined)
  await two.leave()
  await eventually('the other one is gone', () => changes.at(-1) === 'one')
  assert.ok(some.every((key) => one.owner(key, { tags: {} })?.name === 'one'))
})

test('hashes each name once, and visits a known list only for the owner', () => {
  let reads = 0
  const counted = <Target extends object>(target: Target) =>
    new Proxy(target, {
      get: (one, key) => {
        reads += 1
        return Reflect.get(one, key)
      },
    })
  const all = ['a', 'b', 'c'].map((name) => counted({ name }))
  const list = counted(all)
  ownerOf('k', list)
  reads = 0
  ownerOf('k', list)
  ownerOf('k', [...all])
  assert.equal(reads, 1)
})

/** Which process of a share runs the member. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Contender, Election, type Rival } from '../../../../workers/share/election.ts'

const self = (changes: Partial<Contender> = {}): Contender => ({
  id: 'm',
  port: undefined,
  isChosen: false,
  hasClaim: true,
  ...changes,
})
const rival = (changes: Partial<Rival> = {}): Rival => ({
  id: 'a',
  port: undefined,
  beat: 0,
  isServing: false,
  ...changes,
})

test('a process runs the member only with a claim and without rivals', () => {
  const election = new Election()
  assert.equal(election.next(self(), [rival({ id: 'z' })], 0), 'keep')
  assert.equal(election.next(self(), [rival({ id: 'z' }), rival()], 0), 'release')
  assert.equal(election.next(self({ hasClaim: false }), [], 0), 'claim')
  assert.equal(election.next(self(), [], 0), 'run')
})

test('a blocked rival is ignored after 2 s if the port decides', () => {
  const stepAfter = (time: number, own: Contender, other: Rival) => {
    const election = new Election()
    election.next(own, [other], 1_000)
    return election.next(own, [other], 1_000 + time)
  }
  const port = 7946
  assert.equal(stepAfter(1_999, self({ port }), rival({ port })), 'release')
  assert.equal(stepAfter(2_000, self({ port }), rival({ port })), 'run')
  assert.equal(stepAfter(0, self({ port, isChosen: true }), rival({ port })), 'run')
  assert.equal(stepAfter(60_000, self({ port }), rival({ port, isServing: true })), 'release')
  assert.equal(stepAfter(60_000, self({ port }), rival({ port: 7947 })), 'release')
  assert.equal(stepAfter(60_000, self(), rival()), 'release')
})

test('a rival that is only slow is waited for', () => {
  const election = new Election()
  for (const now of [0, 1_500, 3_000, 4_500])
    assert.equal(election.next(self({ port: 1 }), [rival({ port: 1, beat: now })], now), 'release')
})

test('a process without the state of the member lets the others go first', () => {
  for (const [port, step] of [
    [undefined, 'release'],
    [7946, 'run'],
  ] as const) {
    const election = new Election()
    election.next(self({ port }), [rival({ isServing: true })], 0)
    assert.equal(election.next(self({ port }), [], 499), step)
    assert.equal(election.next(self({ port }), [], 500), 'run')
  }
})

test('a process that has failed to run the member backs off', () => {
  const election = new Election()
  let now = 0
  for (const pause of [1_500, 3_000, 6_000, 12_000, 24_000, 24_000]) {
    election.onFailed(now)
    now += pause
    assert.deepEqual(
      [now - 1, now].map((at) => election.next(self(), [], at)),
      ['release', 'run'],
    )
  }
})

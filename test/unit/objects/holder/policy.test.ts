/** The conditions that `table.test.ts` does not reach: drains without another holder, alarms and fences. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Closed, TOMBSTONE } from '../../../../src/objects/directory/slot.ts'
import {
  isWantedClosed,
  next,
  nextForClosed,
  type Policy,
  STAGE,
} from '../../../../src/objects/holder/policy.ts'

type Fact =
  | 'own'
  | 'decided'
  | 'fenced'
  | 'paused'
  | 'unlisted'
  | 'nobody ready'
  | 'yielding'
  | 'ending'
  | 'missing holder'
  | 'timed out'
  | 'running'
  | 'waiting'
  | 'pinned'
  | 'unsendable'
  | 'near alarm'
  | 'due alarm'
  | 'stored'
  | 'unchanged'

function situationOf(stage: keyof typeof STAGE, facts: readonly Fact[]) {
  const has = (fact: Fact) => facts.includes(fact)
  const agreement = {
    view: { hasReady: !has('nobody ready') },
    isListed: !has('unlisted'),
    hasPaused: has('paused'),
    knowsAllCopies: !has('missing holder'),
    isDecided: () => has('decided'),
  }
  const policy: Policy = {
    self: 'a',
    idleTimeout: 10,
    isStored: has('stored'),
    stage: STAGE[stage],
    hurriedAt: 0,
    isYielding: has('yielding'),
    isEnding: has('ending'),
    tick: 0,
    agreement,
    isNear: () => has('near alarm'),
  }
  const slot = {
    key: 'key',
    owner: has('own') ? 'a' : 'b',
    isFenced: has('fenced'),
    alarm: 1,
    history: { calls: has('unchanged') ? 0 : 1, usedAt: has('timed out') ? 0 : 1 },
    listedAt: has('timed out') ? 0 : 1,
  }
  const calls = { running: Number(has('running')), pins: Number(has('pinned')), hasWaiting: has('waiting') }
  const object = {
    slot,
    calls,
    failure: undefined,
    wish: undefined,
    unsendable: has('unsendable') ? 'why' : undefined,
  }
  return { policy, slot, object }
}

const OPEN: [keyof typeof STAGE, Fact[], step: string, aborts: boolean][] = [
  ['serving', ['own', 'decided', 'timed out'], 'idle', false],
  ['serving', ['own', 'timed out'], 'serve', false],
  ['serving', ['own', 'decided', 'timed out', 'near alarm'], 'serve', false],
  ['serving', ['own', 'decided', 'timed out', 'waiting'], 'serve', false],
  ['serving', ['own', 'decided', 'timed out', 'unsendable'], 'serve', false],
  ['serving', ['own', 'decided', 'timed out', 'fenced'], 'refuse', false],
  ['serving', ['own', 'fenced', 'paused'], 'hold', false],
  ['serving', ['own', 'unlisted'], 'refuse', false],
  ['serving', ['decided', 'waiting'], 'moving', false],
  ['serving', ['decided', 'fenced'], 'refuse', false],
  ['serving', ['decided', 'unsendable'], 'serve', false],
  ['serving', ['yielding', 'decided', 'pinned'], 'serve', true],
  ['serving', ['yielding', 'own', 'decided', 'nobody ready', 'pinned'], 'serve', false],
  ['serving', ['decided', 'pinned'], 'serve', false],
  ['moving', [], 'serve', false],
  ['moving', ['decided', 'pinned'], 'serve', true],
  ['moving', ['decided', 'running'], 'serve', true],
  ['moving', ['decided', 'nobody ready'], 'serve', true],
  ['moving', ['nobody ready', 'ending'], 'shutdown', true],
  ['moving', ['nobody ready', 'ending', 'waiting'], 'serve', true],
  ['moving', ['unsendable', 'ending'], 'shutdown', true],
  ['hurried', ['nobody ready', 'ending', 'waiting'], 'shutdown', true],
  ['hurried', ['nobody ready', 'ending', 'fenced'], 'refuse', true],
  ['hurried', ['ending'], 'serve', true],
  ['hurried', ['decided', 'running'], 'refuse', true],
  ['hurried', ['decided', 'running', 'pinned'], 'serve', true],
  ['overdue', ['decided', 'running', 'pinned'], 'refuse', true],
  ['overdue', ['decided', 'running', 'timed out'], 'moving', true],
  ['overdue', ['fenced', 'pinned'], 'shutdown', true],
  ['cutting', ['decided', 'running', 'pinned'], 'moving', true],
]

for (const [stage, facts, ...expected] of OPEN)
  test(`names the step of an object while ${stage}: ${facts.join(', ')}`, () => {
    const { object, policy } = situationOf(stage, facts)
    assert.deepEqual([next(object, policy, 10), isWantedClosed(object, policy)], expected)
  })

const CLOSED: [keyof typeof STAGE, Fact[], tombstone: string, kept: string, reopening: string][] = [
  ['serving', ['own', 'decided'], 'forget', 'stay', 'open'],
  ['serving', ['own', 'decided', 'missing holder'], 'stay', 'stay', 'open'],
  ['serving', ['own', 'decided', 'missing holder', 'unchanged'], 'forget', 'stay', 'open'],
  ['serving', ['own', 'decided', 'missing holder', 'timed out'], 'stay', 'stay', 'open'],
  ['serving', ['own', 'decided', 'missing holder', 'stored'], 'stay', 'stay', 'open'],
  ['serving', ['own', 'decided', 'missing holder', 'stored', 'timed out'], 'forget', 'stay', 'open'],
  ['serving', ['own'], 'stay', 'stay', 'open'],
  ['serving', ['own', 'decided', 'fenced', 'due alarm'], 'stay', 'stay', 'stay'],
  ['serving', [], 'stay', 'stay', 'stay'],
  ['serving', ['due alarm'], 'stay', 'open', 'open'],
  ['serving', ['decided', 'due alarm'], 'send', 'send', 'send'],
  ['serving', ['decided', 'fenced'], 'stay', 'stay', 'stay'],
  ['serving', ['decided', 'unsendable'], 'send', 'stay', 'open'],
  ['moving', ['due alarm'], 'stay', 'stay', 'stay'],
  ['moving', ['decided', 'nobody ready'], 'send', 'send', 'open'],
  ['hurried', ['nobody ready', 'fenced'], 'stay', 'stay', 'stay'],
  ['overdue', ['fenced'], 'stay', 'stay', 'open'],
]

for (const [stage, facts, ...expected] of CLOSED)
  test(`names the step of a closed key while ${stage}: ${facts.join(', ')}`, () => {
    const { slot, policy } = situationOf(stage, facts)
    const state = facts.includes('unsendable') ? { value: 1, problem: 'why' } : 'state'
    const contents: Closed[] = [
      TOMBSTONE,
      { name: 'kept', state, reopens: 'no' },
      { name: 'kept', state, reopens: 'yes' },
    ]
    assert.deepEqual(
      contents.map((content) => nextForClosed(slot, content, facts.includes('due alarm'), policy, 10)),
      expected,
    )
  })

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Copy, resolveConflict } from '../../../../src/objects/directory/conflicts.ts'
import { EARLIEST } from '../../../../src/objects/directory/history.ts'

const NOW = 1_000_000
const [OLD, OLDER, YOUNG] = [NOW - 60_000, NOW - 500_000, NOW - 59_999]

function live(openedAt: number, calls: number, more: Partial<Copy> = {}): Copy {
  const history = { openedAt, calls, usedAt: openedAt, savedAt: EARLIEST }
  return { holder: `${openedAt}`, isTombstone: false, isSaving: false, ...history, ...more }
}

const saved = (at: number) => ({ usedAt: at, savedAt: at, isTombstone: true })

const CASES: [name: string, winner: Copy, ...others: Copy[]][] = [
  ['a save against an older copy with more calls', live(YOUNG, 1, saved(YOUNG)), live(OLDER, 99)],
  [
    'an older copy that had a call after the save',
    live(OLDER, 1, { usedAt: NOW }),
    live(YOUNG, 9, saved(YOUNG)),
  ],
  ['the later of two saves', live(YOUNG, 1, saved(NOW)), live(OLDER, 9, saved(NOW - 1))],
  ['an older copy against a young one with more calls', live(OLDER, 1), live(YOUNG, 99)],
  ['a young copy against an older one without a call', live(YOUNG, 1), live(OLDER, 0)],
  ['the newer copy with more calls, once it is a minute old', live(OLD, 2), live(OLDER, 1)],
  ['the older copy with as many calls', live(OLDER, 2), live(OLD, 2)],
  ['the most calls among three', live(OLD - 1, 5), live(OLDER, 1), live(OLD, 3)],
  ['a copy that has opened after a tombstone had its last call', live(YOUNG, 1), live(OLDER, 99, saved(OLD))],
  [
    'a tombstone that has forgotten the state of a young copy',
    live(OLDER, 2, { usedAt: NOW, isTombstone: true }),
    live(YOUNG, 9),
  ],
]

for (const [name, winner, ...others] of CASES)
  test(`chooses ${name}`, () => {
    assert.equal(resolveConflict([winner, ...others], NOW), winner)
    assert.equal(resolveConflict([...others.toReversed(), winner], NOW), winner)
  })

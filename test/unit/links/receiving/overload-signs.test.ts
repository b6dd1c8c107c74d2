/** Which sequences of long turns show that a handler blocks the event loop. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BlockSigns } from '../../../../src/links/receiving/overload-signs.ts'

const TURNS_MS = [50, 600, 3_200]

for (const [cause, finished, waiting, expected] of [
  ['a surge of calls of 10 ms', [5, 60, 320], 1, 'blocking'],
  ['a pause', [5, 60, 60], 1, undefined],
  ['tasks beside long polls', [5, 60, 320], 1_000, undefined],
] as const)
  test(`reports ${expected ?? 'nothing'} if turns grow because of ${cause}`, () => {
    const signs = new BlockSigns()
    for (let i = 0; i < waiting; i++) signs.onStarted()
    let now = 0
    for (const [turn, turnMs] of TURNS_MS.entries()) {
      for (let i = 0; i < finished[turn]; i++) signs.onStarted()
      for (let i = 0; i < finished[turn]; i++) signs.onFinished()
      now += turnMs
      signs.onLongTurn(turnMs, { isHarmful: turnMs > 1_000, isBlamed: false }, now)
      signs.onTurnEnded()
    }
    assert.equal(signs.onFinished()?.kind, expected)
  })

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'

test('closes no object of a member that has lost its name, even if a listener calls shutdown()', async (t) => {
  const [loser, winner, voter] = await Promise.all(
    ['twin', 'twin', 'voter'].map((nodeName) => tolerantMember(t, { nodeName, queryTimeoutMult: 8 })),
  )
  const closed: string[] = []
  const counters = objects(loser, 'counters', {
    open: ({ key }) => ({ key }),
    handle: () => 1,
    keep: () => 1,
    close: ({ key }) => void closed.push(key),
  })
  await counters.request('방')
  let stateInListener: string | undefined
  loser.on('conflict-lost', () => {
    void loser.shutdown()
    stateInListener = loser.state
  })
  await winner.join([addressOf(voter)])
  await loser.join([addressOf(voter)]).catch(() => undefined)
  await eventually('the conflict is lost', () => stateInListener !== undefined)
  await loser.shutdown()
  assert.deepEqual([stateInListener, closed], ['shutdown', []])
})

/** A member ends late in its leave, and its successor starts at once on a new port. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { comingsAndGoings, gossipEnded, reportedAsLeft } from '../../../support/successors.ts'

const RESTARTS = 4

test('a successor on a new port does not inherit the leave of its predecessor', async (t) => {
  const first = await tolerantMember(t, { nodeName: 'a' })
  const start = (nodeName: string) => tolerantMember(t, { nodeName, seeds: [addressOf(first)] })
  const observers = [first, await start('b'), await start('c')]
  for (let restart = 0; restart < RESTARTS; restart++) {
    const name = `web-${restart}`
    const isListedAt = (port: number) =>
      observers.every((one) => one.member(name)?.status === 'alive' && one.member(name)?.port === port)
    const seen = observers.map((observer) => comingsAndGoings(observer, name))
    const old = await start(name)
    await eventually('all list the predecessor', () => isListedAt(old.localMember().port))
    await gossipEnded([...observers, old])

    old.leave().catch(() => undefined)
    await reportedAsLeft(first, name)
    await old.shutdown()
    const next = await start(name)
    await eventually('all list the successor', () => isListedAt(next.localMember().port))
    // An event is emitted after the list shows its change.
    await eventually('all have reported it', () => seen.every((events) => events.at(-1) === 'join'))
    await gossipEnded([...observers, next])
    // A member that the dead message has missed reports a restart instead.
    for (const events of seen) assert.match(events.join(), /^join(,leave,join)?$/)

    await next.leave()
    await eventually('all report its own leave', () => seen.every((events) => events.at(-1) === 'leave'))
    await next.shutdown()
  }
})

/** Links between this version and the previous release. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { FLOODED, MessagingProcess } from '../../support/processes/messaging-process.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { ENCRYPTIONS, PATIENT } from './members.ts'

const MESSAGES = 5_000

for (const [name, options] of Object.entries(ENCRYPTIONS)) {
  test(`exchanges requests and messages with ${PREVIOUS_RELEASE} ${name}`, {
    skip: withoutReleased,
  }, async (t) => {
    const own = await tolerantMember(t, { nodeName: 'new', ...options, tags: FLOODED })
    const counts = { received: 0, lost: 0 }
    own.on('messages-lost', () => counts.lost++)
    // More topics than one window holds, so that their list takes several round trips.
    for (let i = 0; i < 20_000; i++) own.subscribe(`room ${i}`, () => undefined)
    own.subscribe('echo', ({ payload }) => payload)
    const old = new MessagingProcess(releasedLibrary())
    t.after(() => old.kill())
    await old.start({ nodeName: 'old', ...LOAD_TOLERANT, ...options }, addressOf(own))
    await own.waitFor({}, 2)

    const large = 'x'.repeat(2 ** 20)
    assert.equal((await own.request('old', 'echo', large, PATIENT)).text(), large)
    for (let i = 0; i < MESSAGES; i++) await own.publish('flood', 'text')
    await eventually(
      `${PREVIOUS_RELEASE} has all messages`,
      async () => (await old.call('counts')).received === MESSAGES,
    )

    await old.call('connect', 'new')
    // The async handler makes a backlog, so that the old publisher is throttled.
    await own.subscribe('flood', () => new Promise(setImmediate).then(() => counts.received++)).ready
    await old.call('connect', 'new')
    await old.call('flood', 100, MESSAGES)
    await eventually('this version has all messages', () => counts.received === MESSAGES)
    assert.deepEqual([counts.lost, (await old.call('counts')).lost], [0, 0])
    const exchange = () => Promise.all([own.request('old', 'echo'), old.call('connect', 'new')])
    for (let i = 0; i < 200; i++) await exchange()
    const path = 'direct'
    const arePathsRight = async () => {
      await exchange()
      return (
        own
          .links()
          .map((link) => link.path)
          .join() === `${path},${path}`
      )
    }
    await eventually(`both links are ${path}`, arePathsRight, { every: 0 })
    await exchange()
    assert.equal((await own.stats()).links['links.violations'] ?? 0, 0)
  })
}

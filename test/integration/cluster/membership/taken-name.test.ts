/** `create()` of a member whose name the seed lists at another address. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }

async function scene(t: TestContext) {
  const seed = await tolerantMember(t, { nodeName: 'seed', logger })
  const start = () => tolerantMember(t, { nodeName: 'web', seeds: [addressOf(seed)], logger })
  const owner = await start()
  await seed.waitFor({}, 2)
  return { owner, start }
}

test('rejects while the owner of the name runs', async (t) => {
  const { start } = await scene(t)
  await assert.rejects(start(), { code: 'ERR_JOIN_REFUSED', reason: 'name' })
})

test('resolves with joined for the successor of a process that has ended', async (t) => {
  const { owner, start } = await scene(t)
  await owner.shutdown({ restart: true })
  const successor = await start()
  assert.equal(await successor.waitForJoin(), 'joined')
})

/** The frame of a large request is freed after its write, which the simulator does not do. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { tolerantMember } from '../../support/members.ts'

test('requestOwner() can repeat a payload of 1 MB that it has encrypted and sent', async (t) => {
  const options = { threads: 'none', encryptionKeys: [randomBytes(32).toString('base64')] } as const
  const caller = await tolerantMember(t, { ...options, nodeName: 'caller' })
  const tags = { role: 'owner' }
  const owner = await tolerantMember(t, { ...options, nodeName: 'owner', tags })
  await caller.join([`127.0.0.1:${owner.localMember().port}`])
  const call = caller.requestOwner('key', 'nothing', randomBytes(1_000_000), { tags, timeout: 60_000 })
  await assert.rejects(call, { name: 'RequestFailed', reason: 'no-subscriber' })
  assert.equal((await caller.stats()).links['links.requests.sent'], 5)
})

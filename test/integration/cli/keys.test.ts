/** `folkmoot keys` while encryption is being turned on. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { folkmootAt } from './in-process.ts'

test('does not list a member as failed because it accepts unencrypted messages', async (t) => {
  const options = { encryptionKeys: [Buffer.alloc(32, 1)], verifyIncoming: false }
  const ahead = await tolerantMember(t, { ...options, nodeName: 'ahead' })
  const behind = await tolerantMember(t, { ...options, nodeName: 'behind', verifyOutgoing: false })
  await ahead.join([addressOf(behind)])
  const agent = await serveAgent(ahead, { address: '127.0.0.1:0' })
  t.after(() => agent.close())
  const { stdout, exit } = await folkmootAt({ rpc: agent.address }, 'keys', '-list')
  assert.equal(exit, 1)
  assert.match(stdout, /^failed: +behind +verifyOutgoing is off/m)
  assert.doesNotMatch(stdout, /^failed: +ahead/m)
})

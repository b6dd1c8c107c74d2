/** Text that begins with U+FEFF keeps that character, wherever a member or a client decodes it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { MessagingProcess } from '../../../support/processes/messaging-process.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../../support/released.ts'
import { PATIENT } from '../../links/members.ts'

const NAME = '\ufeff서울'
/** msgpackr decodes long strings in another way. */
const TAGS = { '\ufeffshort': '\ufeff', long: `\ufeff${'x'.repeat(70)}` }
const ENCRYPTED = { encryptionKeys: [Buffer.alloc(32, 7).toString('base64')] }

test('names and tags keep a leading byte order mark', async (t) => {
  const own = await tolerantMember(t, { ...ENCRYPTED, nodeName: 'own' })
  const other = new MessagingProcess()
  t.after(() => other.kill())
  await other.start({ ...LOAD_TOLERANT, ...ENCRYPTED, nodeName: NAME, tags: TAGS }, addressOf(own))
  await own.waitFor({}, 2)
  assert.deepEqual({ ...own.member(NAME)?.tags }, TAGS)
  assert.equal((await own.request(NAME, 'echo', NAME, PATIENT)).text(), NAME)
})

test('events, queries and their filters keep it, also through the RPC', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: NAME, tags: TAGS })
  const agent = await serveAgent(cluster, { address: '127.0.0.1:0' })
  t.after(() => agent.close())
  const client = await connect(agent.address)
  t.after(() => client.shutdown())
  assert.deepEqual({ ...client.member(NAME)?.tags }, TAGS)

  const heard = [once(cluster, 'user-event'), once(client, 'user-event')]
  await client.userEvent(TAGS.long, TAGS.long)
  for (const [event] of await Promise.all(heard))
    assert.deepEqual([event.name, event.text()], [TAGS.long, TAGS.long])

  cluster.on('query', (query) => query.respond(query.name))
  for (const sender of [cluster, client]) {
    const query = sender.query(NAME, '', { ...PATIENT, nodes: [NAME], tags: TAGS })
    const { value } = await query.responses().next()
    assert.deepEqual([value?.from, value?.text()], [NAME, NAME])
  }
})

test(`a member with such a name sends requests to ${PREVIOUS_RELEASE}`, {
  skip: withoutReleased,
}, async (t) => {
  const own = await tolerantMember(t, { ...ENCRYPTED, nodeName: NAME })
  const old = new MessagingProcess(releasedLibrary())
  t.after(() => old.kill())
  await old.start({ ...LOAD_TOLERANT, ...ENCRYPTED, nodeName: 'old' }, addressOf(own))
  await eventually('the old member', () => own.member('old'))
  assert.equal((await own.request('old', 'echo', 'hello', PATIENT)).text(), 'hello')
})

/** Which processes may open links to a member with admission rules. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { writeOffer } from '../../../../src/wire/messages/link-opener.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { alive, dead, LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const web = (env: string, incarnation: number) =>
  alive({ name: 'web', incarnation, meta: encodeTags({ env }, 5) })

function strictMember() {
  const node = new LoneGossip({ admit: { tags: { env: 'prod' } }, tags: { env: 'prod' } })
  let stream = 0
  /** Returns whether the link is accepted. */
  const dial = (sender: number, name = 'web') => {
    const link = writeOffer({ receiver: 0, sender, secret: new Uint8Array(32) })
    const ping = {
      seqNo: 1,
      node: utf8('self'),
      sourceAddress: null,
      sourcePort: 0,
      sourceNode: utf8(name),
      link,
    }
    const bytes = writeStream(writePing(ping), { compression: false, label: new Uint8Array(0) }, 'opener')
    stream += 1
    node.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.0.2', port: 1 }, node.now)
    node.gossip.receive({ type: 'stream-data', stream, bytes }, node.now)
    node.advance(0)
    return node.written.get(stream)?.[0][0] === utf8('L')[0]
  }
  node.receive(web('prod', 1))
  assert.equal(dial(1), true)
  return { node, dial }
}

test('after a leave, a known process is accepted at once, and another one after a delay', () => {
  const { node, dial } = strictMember()
  node.receive(dead('web', 1, 'web'))
  assert.deepEqual([dial(1), dial(2)], [true, false])
  node.advance(999)
  assert.equal(dial(2), false)
  node.advance(1)
  assert.equal(dial(2), true)
})

test('a link that overtakes the refused alive message of its process is never accepted', () => {
  const { node, dial } = strictMember()
  node.receive(dead('web', 1, 'web'))
  assert.equal(dial(2), false)
  node.receive(web('staging', 2))
  node.advance(5_000)
  assert.deepEqual([dial(2), dial(1)], [false, true])
  node.receive(web('prod', 3))
  assert.equal(dial(3), true)
})

test('after a failure, only a known process is accepted', () => {
  const { node, dial } = strictMember()
  node.receive(dead('web', 1, 'other'))
  assert.equal(dial(2), false)
  node.advance(5_000)
  assert.deepEqual([dial(2), dial(1)], [false, true])
})

test('a lasting refusal is logged once, with an escaped and truncated name', () => {
  const { node, dial } = strictMember()
  const lines = () => node.logged.filter((line) => line.includes('a link'))
  const name = `\x1b[2J\n${'x'.repeat(500)}`
  dial(2, name)
  assert.deepEqual(lines(), [])
  for (let i = 0; i < 100; i++) {
    node.advance(100)
    dial(2, name)
  }
  assert.deepEqual(lines(), [
    `a link of "\\x1b[2J\\n${'x'.repeat(123)}" from 127.0.0.2 was refused: no member with this name is admitted`,
  ])
})

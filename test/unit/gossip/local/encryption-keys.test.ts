/**
 * Encryption keys in gossip: streams under other keys or labels, key changes while messages wait,
 * and the warning of an open cluster.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { framingOf } from '../../../../src/options/encryption.ts'
import { type ClusterOptions, validateOptions } from '../../../../src/options/options.ts'
import { fillFrom, SeededRandom } from '../../../../src/util/random.ts'
import type { Framing } from '../../../../src/wire/framing/framing.ts'
import { StreamReader } from '../../../../src/wire/framing/stream-reader.ts'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { alive, LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { fromHex } from '../../../support/vectors.ts'

const keyOf = (number: number) => new Uint8Array(16).fill(number)
/** A push/pull without members. */
const STATE = fromHex('0683a44a6f696ec3a54e6f64657300ac5573657253746174654c656e00')

function framingFor(options: ClusterOptions): Framing {
  return framingOf(validateOptions(options, 'peer'), fillFrom(new SeededRandom(3)))
}

/**
 * The answer to a stream with these bytes, as a peer with this framing reads it;
 * `nothing` if there is none.
 */
function answerTo(lone: LoneGossip, bytes: Uint8Array, reader: Framing, stream = 1): string {
  lone.gossip.receive({ type: 'stream-accepted', stream, ip: '10.0.0.7', port: 40_000 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
  lone.advance(0)
  const written = lone.written.get(stream)
  if (written === undefined) return 'nothing'
  const streamReader = new StreamReader(reader, 'reply')
  for (const chunk of written) streamReader.push(chunk)
  let step = streamReader.step()
  while (step.kind === 'working') step = streamReader.step()
  return step.kind === 'refused' ? `refused ${step.reason}` : step.kind
}

test('answers a push/pull under any of its keys with its first key', () => {
  const options = { encryptionKeys: [keyOf(1), keyOf(2)], label: 'east' }
  const lone = new LoneGossip(options)
  const peer = framingFor({ encryptionKeys: [keyOf(2), keyOf(1)], label: 'east' })
  assert.equal(answerTo(lone, writeStream(STATE, peer), peer), 'push-pull')
  assert.equal(lone.stats()['memberlist.size.remote.count'], 1)
})

test('reports once that a peer has its keys, which a state without a live peer does not show', () => {
  const options = { encryptionKeys: [keyOf(1)] }
  const lone = new LoneGossip({ ...options, keyringFile: 'keys.json' })
  const peer = framingFor(options)
  const reportsAfter = (stream: number) => {
    answerTo(lone, writeStream(STATE, peer), peer, stream)
    return lone.toDispatch.filter(({ type }) => type === 'peer-met').length
  }
  assert.equal(reportsAfter(1), 0)
  lone.receive(alive({ name: 'peer', incarnation: 1 }))
  assert.equal(reportsAfter(2), 1)
  assert.equal(reportsAfter(3), 1)
})

test('refuses streams with another key or label', () => {
  const options = { encryptionKeys: [keyOf(1)], label: 'east' }
  const ours = framingFor(options)
  const refusals: [what: ClusterOptions, answer: string, counter: string][] = [
    [{ label: 'east' }, 'err', 'drop.stream-unencrypted'],
    [{ ...options, encryptionKeys: [keyOf(3)] }, 'err', 'drop.stream-decrypt'],
    [{ ...options, label: 'west' }, 'nothing', 'drop.stream-label'],
    [{ ...options, label: '' }, 'nothing', 'drop.stream-label'],
  ]
  for (const [theirs, answer, counter] of refusals) {
    const lone = new LoneGossip(options)
    assert.equal(answerTo(lone, writeStream(STATE, framingFor(theirs)), ours), answer, counter)
    assert.equal(lone.stats()[counter], 1)
    assert.match(lone.logged.join(), /10\.0\.0\.7/)
    assert.equal(lone.closedStreams.length, 1)
  }
  const plain = new LoneGossip({})
  assert.equal(
    answerTo(plain, writeStream(STATE, framingFor({ encryptionKeys: [keyOf(1)] })), framingFor({})),
    'err',
  )
  assert.equal(plain.stats()['drop.stream-encrypted'], 1)
})

test('sends new keys to the detector, and reports when both actors have them', () => {
  const lone = new LoneGossip({ encryptionKeys: [keyOf(1)] })
  const keys = [keyOf(2), keyOf(1)]
  lone.gossip.receive({ type: 'keyring', version: 3, keys }, 0)
  assert.deepEqual(lone.toDetector.at(-1), { type: 'keyring', version: 3, keys })
  assert.ok(!lone.toDispatch.some(({ type }) => type === 'keyring-set'))
  lone.gossip.receive({ type: 'keyring-set', version: 3 }, 0)
  assert.deepEqual(lone.toDispatch.at(-1), { type: 'keyring-set', version: 3 })
  const peer = framingFor({ encryptionKeys: [keyOf(2)] })
  assert.equal(answerTo(lone, writeStream(STATE, peer), peer), 'push-pull')
  lone.gossip.receive({ type: 'keyring', version: 4, keys: [] }, 0)
  assert.equal(answerTo(lone, STATE, framingFor({}), 2), 'push-pull', 'no key at all: plain')
})

test('drops messages that no longer fit after encryption began', () => {
  const lone = new LoneGossip({ userEventSizeLimit: 9_216 })
  lone.command({ type: 'user-event', name: 'x', payload: new Uint8Array(1_345), coalesce: false })
  lone.command({ type: 'user-event', name: 'y', payload: new Uint8Array(100), coalesce: false })
  assert.equal(lone.stats().event_queue, 2)
  lone.gossip.receive({ type: 'keyring', version: 1, keys: [keyOf(1)] }, 0)
  assert.equal(lone.stats().event_queue, 1)
  assert.equal(lone.stats()['drop.broadcast-too-large'], 1)
})

test('warns of encrypted streams near 20 MiB, and refuses longer ones', () => {
  const options = { encryptionKeys: [keyOf(1)], compression: false }
  const large = (length: number) => {
    const message = new Uint8Array(18 + length)
    message.set(fromHex('0881aa557365724d73674c656ece'))
    new DataView(message.buffer).setUint32(14, length)
    return writeStream(message, framingFor(options))
  }
  const lone = new LoneGossip(options)
  assert.equal(answerTo(lone, large(1_000), framingFor(options), 1), 'nothing')
  assert.deepEqual(lone.logged, [])
  assert.equal(answerTo(lone, large(13_000_000), framingFor(options), 2), 'nothing')
  assert.match(lone.logged.join(), /13000047 bytes from 10\.0\.0\.7 is near the limit/)
  assert.equal(lone.stats()['serf.msgs.received.count'], 2)
  assert.equal(answerTo(lone, fromHex('0a01400001'), framingFor(options), 3), 'err')
  assert.equal(lone.stats()['drop.stream-too-large'], 1)
})

test('splits large packets into compounds of at most 127 messages', () => {
  const lone = new LoneGossip({ udpBufferSize: 65_507 })
  lone.receive(alive({ name: 'peer', incarnation: 1 }))
  for (let i = 0; i < 600; i++) {
    lone.command({ type: 'user-event', name: `e${i}`, payload: null, coalesce: false })
  }
  lone.toDetector.length = 0
  lone.advance(250)
  const counts: number[] = []
  for (const mail of lone.toDetector) {
    if (mail.type === 'send') eachOutgoing(mail.bytes, ([type, count]) => counts.push(type === 7 ? count : 1))
  }
  assert.ok(counts.reduce((sum, count) => sum + count, 0) > 500, `${counts}`)
  assert.ok(Math.max(...counts) <= 127, `${counts}`)
})

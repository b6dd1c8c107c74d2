/** The options about keys, labels and packet sizes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { InvalidOption } from '../../../src/errors/errors.ts'
import { DirectMessages } from '../../../src/gossip/events/direct-messages.ts'
import { maxDirectMessageBytes } from '../../../src/options/encryption.ts'
import { validateOptions } from '../../../src/options/options.ts'
import { LoneGossip } from '../../support/actors/gossip-alone.ts'

/** A key whose bytes and text can be recognised in any output. */
const SECRET = new Uint8Array(16).fill(0xab)
const SECRET_TEXT = Buffer.from(SECRET).toString('base64')
/** A trace of the key: base64, hex, or the numbers of an inspected array. */
const TRACE = /q6ur|abab|171, 171/i

function refusal(options: object): InvalidOption {
  try {
    Reflect.apply(validateOptions, undefined, [options, 'h'])
  } catch (error) {
    if (error instanceof InvalidOption) return error
    throw error
  }
  throw new Error(`${inspect(options)} was taken`)
}

test('copies keys, given as bytes or in base64, in their order', () => {
  const given = SECRET.slice()
  const other = Buffer.alloc(32, 7)
  const { encryptionKeys } = validateOptions({ encryptionKeys: [given, other.toString('base64')] }, 'h')
  given.fill(0)
  assert.deepEqual(encryptionKeys, [SECRET, Uint8Array.from(other)])
})

test('uses no keys and no label by default, and verifies both directions', () => {
  const { encryptionKeys, verifyIncoming, verifyOutgoing, label, skipInboundLabelCheck } = validateOptions(
    {},
    'h',
  )
  assert.deepEqual(
    [encryptionKeys, verifyIncoming, verifyOutgoing, label, skipInboundLabelCheck],
    [[], true, true, '', false],
  )
})

test('names the index and size of a wrong key, never the key itself', () => {
  const wrong: [options: object, option: string, value: RegExp][] = [
    [{ encryptionKeys: [SECRET, SECRET.subarray(1)] }, 'encryptionKeys[1]', /a key of 15 bytes/],
    [
      { encryptionKeys: [Buffer.alloc(12, SECRET).toString('base64')] },
      'encryptionKeys[0]',
      /a key of 12 bytes/,
    ],
    [{ encryptionKeys: [SECRET_TEXT.slice(0, -1)] }, 'encryptionKeys[0]', /not base64/],
    [
      { encryptionKeys: [`${SECRET_TEXT}!`] },
      'encryptionKeys[0]',
      /a string of 25 characters that is not base64/,
    ],
    [{ encryptionKeys: [''] }, 'encryptionKeys[0]', /a key of 0 bytes/],
    [{ encryptionKeys: [[...SECRET]] }, 'encryptionKeys[0]', /a list of 16/],
    [{ encryptionKeys: SECRET_TEXT }, 'encryptionKeys', /a string/],
    [{ encryptionKeys: new Array(257).fill(SECRET) }, 'encryptionKeys', /a list of 257/],
    [{ encryptionKey: SECRET_TEXT }, 'encryptionKey', /not shown/],
    [{ secretKey: SECRET }, 'secretKey', /not shown/],
    [{ encrypt: SECRET_TEXT }, 'encrypt', /not shown/],
  ]
  for (const [options, option, value] of wrong) {
    const error = refusal(options)
    assert.equal(error.option, option)
    assert.match(String(error.value), value)
    const shown = inspect(error, { depth: 9 }) + error.message + JSON.stringify(error)
    assert.doesNotMatch(shown, TRACE, option)
  }
})

test('accepts keys with line ends, blanks and a byte order mark around them', () => {
  for (const text of [`${SECRET_TEXT}\n`, `\ufeff${SECRET_TEXT}\r\n`, ` ${SECRET_TEXT} `]) {
    const [key] = validateOptions({ encryptionKeys: [text] }, 'h').encryptionKeys
    assert.deepEqual(Buffer.from(key), Buffer.from(SECRET))
  }
})

test('limits labels to 255 bytes, not characters', () => {
  assert.equal(validateOptions({ label: 'ü'.repeat(127) }, 'h').label.length, 127)
  for (const label of ['ü'.repeat(128), 7]) assert.equal(refusal({ label }).option, 'label')
  for (const option of ['verifyIncoming', 'verifyOutgoing', 'skipInboundLabelCheck']) {
    assert.equal(refusal({ [option]: 'yes' }).option, option)
  }
})

test('rejects packets too small for a probe or an alive message', () => {
  for (const options of [
    { udpBufferSize: 576, label: 'l'.repeat(255) },
    { udpBufferSize: 600, tags: { long: 'x'.repeat(500) } },
    { udpBufferSize: 600, label: 'east', nodeName: 'n'.repeat(128), tags: { long: 'x'.repeat(400) } },
  ]) {
    const error = refusal(options)
    assert.equal(error.option, 'udpBufferSize')
    const least = Number(/at least (\d+)/.exec(error.bound)?.[1])
    assert.equal(validateOptions({ ...options, udpBufferSize: least }, 'h').udpBufferSize, least)
    assert.equal(refusal({ ...options, udpBufferSize: least - 1 }).option, 'udpBufferSize')
  }
})

test('refuses to send a message of 10 KB to one member', () => {
  const lone = new LoneGossip({ label: 'east' })
  const directed = new DirectMessages(lone.gossip.context)
  const room = maxDirectMessageBytes(validateOptions({ label: 'east' }, 'h'))
  assert.equal(room, 1_400 - 6 - 29 - 5)
  const sent = () => lone.toDetector.filter(({ type }) => type === 'send').length
  const before = sent()
  const error = directed.send('10.0.0.1', 7946, new Uint8Array(10_240))
  assert.equal(error?.code, 'ERR_PACKET_TOO_LARGE')
  assert.deepEqual([error?.bytes, error?.limit], [10_240, room])
  assert.deepEqual([sent() - before, lone.stats()['drop.direct-too-large']], [0, 1])
  assert.equal(directed.send('10.0.0.1', 7946, new Uint8Array(room)), undefined)
  assert.equal(sent() - before, 1)
})

/** Path stats: how the probes of each peer are answered. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeAck, writePing } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { utf8 } from '../../../support/text.ts'

/** Answers the next probe after so many milliseconds. */
function answer(lone: LoneDetector, after = 5): void {
  const [{ seqNo, to }] = lone.nextProbe()
  lone.advance(after)
  lone.receive(writeAck(seqNo, null), to.split(':')[0])
}

test('records how each peer answers its probes', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const path = () => lone.command({ type: 'paths', names: ['p1', 'p9'] })
  assert.deepEqual(path(), [null, null])
  answer(lone)
  assert.deepEqual(path(), [
    { direct: 1, indirect: 0, tcp: 0, none: 0, last: 'direct', heard: 'unheard' },
    null,
  ])
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(600)
  lone.mail({ type: 'ping-stream-data', seqNo, bytes: writeAck(seqNo, null) })
  lone.advance(600)
  assert.deepEqual(path(), [{ direct: 1, indirect: 0, tcp: 1, none: 0, last: 'tcp', heard: 'unheard' }, null])
  assert.equal(lone.stats()['paths.impaired'], 1)
  lone.nextProbe()
  lone.advance(1_050)
  assert.deepEqual(path(), [
    { direct: 1, indirect: 0, tcp: 1, none: 1, last: 'none', heard: 'unheard' },
    null,
  ])
})

test('shows a peer whose packets come although it does not answer', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const end = () => {
    const value = lone.command({ type: 'paths', names: ['p1'] })
    return Array.isArray(value) ? [value[0].last, value[0].heard] : value
  }
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: new Uint8Array(0) }
  const ping = writePing({ seqNo: 7, node: utf8('self'), ...source })
  lone.receive(ping, '10.0.0.1')
  lone.nextProbe()
  lone.advance(1_050)
  assert.deepEqual(end(), ['none', 'unheard'], 'what came before proves nothing')
  lone.receive(ping, '10.0.0.2')
  assert.deepEqual(end(), ['none', 'unheard'], 'another one')
  lone.receive(ping, '10.0.0.1')
  assert.deepEqual(end(), ['none', 'heard'])
  assert.equal(lone.stats()['paths.one-way'], 1)
  answer(lone)
  assert.deepEqual(end(), ['direct', 'unheard'])
  assert.equal(lone.stats()['paths.one-way'], 0)
})

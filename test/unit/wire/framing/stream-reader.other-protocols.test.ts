/** The first bytes of another protocol are refused as such, whatever the label and the keys are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { framingOf } from '../../../../src/options/encryption.ts'
import { validateOptions } from '../../../../src/options/options.ts'
import { fillFrom, SeededRandom } from '../../../../src/util/random.ts'
import { StreamReader } from '../../../../src/wire/framing/stream-reader.ts'

const encryptionKeys = [new Uint8Array(32)]
const STARTS = { HTTP: [...Buffer.from('G')], TLS: [22], 'HTTP/2': [0, 0] }

for (const [protocol, start] of Object.entries(STARTS))
  test(`refuses ${protocol} without a reply, also byte by byte`, () => {
    for (const options of [{}, { encryptionKeys }, { label: 'web' }, { encryptionKeys, label: 'web' }])
      for (const side of ['opener', 'reply'] as const) {
        const framing = framingOf(validateOptions(options, 'self'), fillFrom(new SeededRandom(1)))
        const reader = new StreamReader(framing, side)
        const steps = start.map((byte) => {
          reader.push(Uint8Array.of(byte))
          return reader.step()
        })
        assert.deepEqual(steps.pop(), { kind: 'refused', reason: 'type', reply: '' })
        for (const { kind } of steps) assert.equal(kind, 'more')
      }
  })

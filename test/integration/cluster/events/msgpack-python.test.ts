/**
 * The codec `folkmoot/msgpack` and Python's msgpack (python3-msgpack in Debian): each reads
 * what the other writes.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { msgpack } from 'folkmoot/msgpack'
import { codecChange } from '../../../../src/typed/codec-changes.ts'
import fc from '../../../support/fast-check.ts'

/**
 * Reads a value from each line, writes it again, and prints how Python sees it, so that a
 * misread value is noticed.
 */
const PROGRAM = `
import sys, msgpack
for line in sys.stdin:
    value = msgpack.unpackb(bytes.fromhex(line), timestamp=3, strict_map_key=False)
    print(msgpack.packb(value, datetime=True).hex())
    print(repr(value), file=sys.stderr)
`

test("exchanges any value with Python's msgpack", () => {
  const date = fc.date({ noInvalidDate: true, min: new Date('1970-01-01'), max: new Date('2500-01-01') })
  const leaf = fc.oneof(
    fc.string({ unit: 'grapheme' }),
    fc.maxSafeInteger(),
    fc.double({ noNaN: true }),
    fc.boolean(),
    fc.constant(null),
    fc.uint8Array(),
    date,
  )
  // JavaScript cannot have a plain property of that name, and `typed` refuses to send it.
  const name = fc.string().filter((text) => text !== '__proto__')
  const record = fc.dictionary(name, fc.oneof(leaf, fc.array(leaf), fc.dictionary(name, leaf)))
  const values = [
    { n: 1_700_000_000_005, up: true, raw: Uint8Array.of(7), at: new Date(5) },
    ...fc.sample(record, { numRuns: 500, seed: 7 }),
  ]
  const input = values.map((value) => Buffer.from(msgpack.encode(value)).toString('hex')).join('\n')
  const { stdout, stderr, status } = spawnSync('/usr/bin/python3', ['-c', PROGRAM], {
    input,
    encoding: 'utf8',
  })
  assert.equal(status, 0, stderr.slice(-2_000))
  assert.match(
    stderr,
    /^\{'n': 1700000000005, 'up': True, 'raw': b'\\x07', 'at': datetime\.datetime\(1970, 1, 1, 0, 0, 0, 5000, /,
  )
  const written = stdout.trim().split('\n')
  assert.equal(written.length, values.length)
  for (const [i, value] of values.entries())
    assert.equal(codecChange(value, msgpack.decode(Buffer.from(written[i], 'hex'))), undefined)
})

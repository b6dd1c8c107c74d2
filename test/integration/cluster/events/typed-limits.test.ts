/** The limits of the MessagePack codec, at a sender and at a receiver. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { typed } from 'folkmoot'
import { msgpack } from 'folkmoot/msgpack'
import { localPair, PATIENT } from '../../links/members.ts'

const SCHEMAS = { topics: { echo: {} } }

const nested = (levels: number): unknown => (levels === 0 ? '값' : { inner: nested(levels - 1) })

async function echoPair(t: TestContext) {
  const [one, two] = await localPair(t)
  await typed(two, SCHEMAS, msgpack).subscribe('echo', ({ value }) => value).ready
  const sender = typed(one, SCHEMAS, msgpack)
  return {
    one,
    two,
    echo: async (value: unknown) => (await sender.request('two', 'echo', value, PATIENT)).value,
  }
}

test('carries 500 levels, and names the limit that a value exceeds', async (t) => {
  const { echo } = await echoPair(t)
  assert.equal(JSON.stringify(await echo(nested(500))), JSON.stringify(nested(500)))
  await assert.rejects(echo(nested(501)), {
    code: 'ERR_INVALID_PAYLOAD',
    message: /cannot be encoded: .*more than 500 levels/,
  })
  await assert.rejects(echo(new Array(2 ** 22).fill(null)), {
    code: 'ERR_INVALID_PAYLOAD',
    message: /cannot be encoded: too many values: split the payload/,
  })
})

test('refuses 16 MB of empty maps, and serves the next request', async (t) => {
  const { one, two, echo } = await echoPair(t)
  const maps = Buffer.alloc(16_000_005, 0x80)
  maps.writeUInt32BE(16_000_000, maps.writeUInt8(0xdd))
  const invalid = once(two, 'invalid')
  await assert.rejects(one.request('two', 'echo', maps, PATIENT), /too many values/)
  assert.match((await invalid)[0].issues[0].message, /too many values/)
  assert.equal(await echo('next'), 'next')
})

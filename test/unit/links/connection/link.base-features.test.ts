/** A peer whose `hello` lacks a base feature violates the protocol. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BASE_FEATURES } from '../../../../src/links/frames/hello.ts'
import { Script } from '../scripted.ts'

test('announces the features that the previous release reads', () => {
  assert.equal(BASE_FEATURES, 2_043)
})

for (const bit of [1, 2, 8, 16, 32, 64, 128, 256, 512, 1_024])
  test(`a request to a member without the feature ${bit} fails with the cause`, async () => {
    const { a, b, world } = new Script()
    b.hello = { features: BASE_FEATURES - bit }
    const failure = assert.rejects(a.request('b', 't', ''), {
      reason: 'unreachable',
      mayHaveRun: false,
      message: /has not announced the base features/,
    })
    await world.run(30_000)
    await failure
  })

test('accepts a member with a feature of a later release', async () => {
  const { b, request } = new Script()
  b.hello = { features: BASE_FEATURES + 2 ** 20 }
  await request()
  assert.equal(b.link.take(), 'request t')
})

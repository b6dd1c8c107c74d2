import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hashOf, View } from '../../../../src/objects/directory/view.ts'

const IDS = ['17 web-1', '4294967295 web 2', '3 웹-3']
const ownersOf = ({ candidates }: View, keys: string[]) =>
  keys.map((key) => IDS.indexOf(candidates.ownerOf(hashOf(key)) ?? ''))

// Holders of two releases must agree on these.
test('has the same digest and the same owners in every release, whatever the order of the holders', () => {
  for (const view of [new View(IDS, IDS), new View(IDS.toReversed(), [...IDS.toReversed(), '9 gone'])]) {
    assert.equal(view.digest, 'ueU5FOJCosIlgngoGTU0cHPpNgW8Abg4qUWmVWKVRSA=')
    assert.deepEqual(ownersOf(view, [...'abcdefgh', '방', '😀']), [0, 2, 1, 0, 2, 2, 0, 0, 2, 1])
  }
})

test('spreads similar keys evenly', () => {
  const owners = ownersOf(
    new View(IDS, []),
    Array.from({ length: 30_000 }, (_, i) => `room-${i}`),
  )
  for (const index of IDS.keys())
    assert.ok(Math.abs(owners.filter((owner) => owner === index).length - 10_000) < 400)
})

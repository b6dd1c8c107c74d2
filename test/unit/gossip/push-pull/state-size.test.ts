/**
 * How long a state may be, and what follows from its size. Whole states of large clusters are in
 * push-pull.parts.long.test.ts.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { StateSize } from '../../../../src/gossip/push-pull/state-size.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { Compressor } from '../../../../src/wire/framing/lzw.ts'
import { writePushPullNode } from '../../../../src/wire/messages/claim.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { checkout } from '../../../support/checkout.ts'
import { utf8 } from '../../../support/text.ts'

const MEBIBYTE = 2 ** 20

function sized() {
  const logged: string[] = []
  return { size: new StateSize((_, line) => logged.push(line)), logged }
}

test('warns once when a state exceeds 60% of what peers accept', () => {
  for (const [message, userState, sealed, coat] of [
    [25, 5, 25, 'plain'],
    [14, 13, 5, 'compressed or encrypted'],
    [20, 5, 13, 'compressed or encrypted'],
  ] as const) {
    const { size, logged } = sized()
    const fits = (share: number) =>
      size.fits(share * message * MEBIBYTE, share * userState * MEBIBYTE, share * sealed * MEBIBYTE, coat)
    assert.ok(fits(0.9))
    assert.deepEqual(logged, [])
    assert.ok(fits(1) && fits(1) && fits(1.1))
    assert.equal(logged.length, 1)
    assert.match(logged[0], /6\d% of the size that peers accept/)
  }
})

test('shortens a state that peers refuse after encryption', () => {
  const { size } = sized()
  assert.equal(size.roomBeside(0).members, 38 * MEBIBYTE)
  assert.equal(size.fits(30 * MEBIBYTE, MEBIBYTE, 40 * MEBIBYTE, 'compressed or encrypted'), false)
  const { members } = size.roomBeside(0)
  assert.ok(members > 14 * MEBIBYTE && members < 15 * MEBIBYTE, `${members}`)
  assert.ok(size.fits(members, MEBIBYTE, (members * 4) / 3, 'compressed or encrypted'))
  assert.ok(size.fits(30 * MEBIBYTE, MEBIBYTE, 10 * MEBIBYTE, 'compressed or encrypted'))
  assert.equal(size.roomBeside(0).members, 38 * MEBIBYTE, 'shorter tags make room again')
})

const hex = (random: SeededRandom, length: number) =>
  Array.from({ length }, () => random.below(16).toString(16)).join('')

/** Tags as in the table of docs/internals/wire.md. */
const TAGS: Record<string, (random: SeededRandom) => Record<string, string>> = {
  none: () => ({}),
  'role, dc and an id': (random) => ({
    role: 'web',
    dc: ['eu-1', 'us-2'][random.below(2)],
    id: hex(random, 32),
  }),
  'ten tags, 150 bytes': (random) =>
    Object.fromEntries(Array.from({ length: 10 }, (_, i) => [`tag-${i}`, hex(random, 7)])),
  '512 random bytes': (random) => ({
    t: String.fromCharCode(...Array.from({ length: 507 }, () => random.below(128))),
  }),
}

/** The bytes of one member in a state: plain, and compressed. */
function bytesPerMember(
  tagsOf: (random: SeededRandom) => Record<string, string>,
): [plain: number, compressed: number] {
  const random = new SeededRandom(1)
  const writer = new Writer()
  const members = 4_000
  const names = Array.from({ length: members }, () => utf8(`node-${hex(random, 8)}`))
  for (const name of names) {
    // The address of a member that is bound to all addresses.
    const address = Uint8Array.of(
      0,
      0,
      0,
      0,
      0,
      0,
      0,
      0,
      0,
      0,
      255,
      255,
      10,
      random.below(9),
      random.below(256),
      random.below(256),
    )
    const words = {
      incarnation: 1 + random.below(9),
      port: 7946,
      versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
      state: 0,
    }
    writePushPullNode(writer, { ...words, name, address, meta: encodeTags(tagsOf(random), 5) })
  }
  for (const name of names) {
    writer.raw(name)
    writer.uint(random.below(60_000))
  }
  const plain = writer.copy()
  const compressor = new Compressor(plain)
  while (!compressor.step(MEBIBYTE));
  return [plain.length / members, compressor.result().length / members]
}

test('matches the members per state in the documentation', () => {
  const page = readFileSync(join(checkout, 'docs', 'internals', 'wire.md'), 'utf8')
  for (const [tags, tagsOf] of Object.entries(TAGS)) {
    const [plain, compressed] = bytesPerMember(tagsOf)
    const counted = Math.min((40 * MEBIBYTE) / plain, (20 * MEBIBYTE) / compressed)
    const row = page.split('\n').find((line) => line.startsWith(`| ${tags} |`))
    const [, bytes, members] = /\| ([\d,]+) \| ([\d,]+) \|$/.exec(row ?? '') ?? []
    const shown = (text = '') => Number(text.replaceAll(',', ''))
    const isNear = (one: number, other: number) => Math.abs(one / other - 1) < 0.05
    assert.ok(
      isNear(shown(bytes), plain) && isNear(shown(members), counted),
      `${tags}: ${Math.round(plain)} | ${Math.round(counted)}, compressed ${compressed}`,
    )
  }
})

test('warns of a large state even if it compresses well', () => {
  const { size, logged } = sized()
  assert.ok(size.fits(30 * MEBIBYTE, MEBIBYTE, 3 * MEBIBYTE, 'compressed or encrypted'))
  assert.match(logged.join(), /75% of the size that peers accept/)
})

test('does not derive the room for members from the overhead of a small state', () => {
  const { size } = sized()
  assert.ok(size.fits(100, 50, 200, 'compressed or encrypted'))
  assert.equal(size.roomBeside(0).members, 38 * MEBIBYTE)
})
